"""The commands that `tmesh measure` and `tmesh check` do not list, one in each file."""
