"""The older protocol *rounds*, which chooses labels; see docs/rounds.md."""
