"""Simulates a swarm whose teams certify their own frames, and whose agents glue them."""
