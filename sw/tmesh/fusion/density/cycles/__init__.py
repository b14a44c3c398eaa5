"""The sheaf check: true rotations compose to the identity around every cycle.

`triangles` weighs each link by cycle-edge message passing. A wide mesh also checks `squares`, and
weighs each agent by its cycle `consistency`.
"""
