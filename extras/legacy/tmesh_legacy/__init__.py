"""The older engines: their gateware, models and drivers. See docs/older/designs.md."""
