"""Runs a core's calls on any *unit*: the golden model, the twin or a chip.

Read `unit` for the protocol of all three, `stages` for the way of each call, and `passes` for the
short cut that a unit may offer. The other files run a long call by single commands.
"""
