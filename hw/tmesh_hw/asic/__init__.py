"""The core as an ASIC: standard cells, their netlists, and routed layouts in `flow`."""
