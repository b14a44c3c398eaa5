"""The commands under `tmesh measure` and `tmesh check`, one in each file."""
