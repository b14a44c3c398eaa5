"""The core as an ASIC: estimates after placement, and routed layouts in `flow`."""
