"""All that exists only for programs and data of earlier releases; see docs/older/upgrading.md."""
