"""Searches on graphs, with a fixed rule for every tie, so that all agents get the same bits."""
