"""Simulates a swarm whose teams keep ledgers, with the rules in `tmesh.payments`."""
