"""Changes of members: choosing the successors, and handing them the decided values."""
