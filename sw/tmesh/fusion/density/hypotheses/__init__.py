"""Other hypotheses than the gossip's frames, which may have followed false links.

`selection` compares hypotheses for a whole mesh. `local_search` moves groups within a wide one.
"""
