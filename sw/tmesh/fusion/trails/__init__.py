"""The kind *trail*: who is where, from odometry with ranges or sightings.

`trail` records the evidence, `tracking` fuses it, and `chart` is the value. docs/method.md explains
the method.
"""
