"""The names and the largest sizes of the files that tell a node's members."""

#: A node's own card, and its swarm file.
CARD = "member.json"
SWARM = "swarm.json"

#: The most bytes of each.
LARGEST_CARD = 1 << 12
LARGEST_SWARM = 1 << 26
