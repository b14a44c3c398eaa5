"""Streams on a real node: their host, the handles of `Node` and `Client`, and recordings."""
