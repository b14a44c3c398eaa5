"""Mechanisms of the first release that today's code has replaced; see docs/older/upgrading.md."""
