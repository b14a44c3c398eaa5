# The checks of `make lint`, on each commit.
repos:
  - repo: local
    hooks:
      - id: lint
        name: ruff and types
        entry: make lint
        language: system
        pass_filenames: false
