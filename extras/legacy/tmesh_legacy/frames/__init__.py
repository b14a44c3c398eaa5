"""Frames in arithmetic 1 and 2: a search in Python finds them, and the gossip polishes them.

`protocol.align_frames` runs the stages. `tmesh.fusion.density` has those of arithmetic 4.
"""
