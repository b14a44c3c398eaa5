"""The commands under `tmesh measure`, one in each file."""
