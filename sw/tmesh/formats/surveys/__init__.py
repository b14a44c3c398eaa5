"""Reads the links of a mesh from an edge list, a contact list or a radio survey.

`edges` does so with the help of `edge_formats`, `edge_columns` and `delivery`. `k7` reads traces.
"""
