"""Keys, members, votes and slots, as state machines without clock, socket or disk."""
