"""The NumPy golden model of the geometry unit, which defines its bits."""
