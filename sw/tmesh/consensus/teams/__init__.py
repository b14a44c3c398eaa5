"""Overlapping teams certify their own frames, and anybody glues them (docs/frames-method.md).

- `cover` cuts a mesh into teams, and `disjoint` into teams without overlaps, for a ledger.
- `rounds` names the slot of each team.
- `relay` spreads the teams' certificates through the swarm.
- `gluing` verifies certificates, and has `tmesh.fusion.overlaps` glue their frames.
"""
