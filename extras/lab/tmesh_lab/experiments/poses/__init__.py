"""The measurements of maps, and their peers."""
