"""The NumPy golden model of RELAX, which defines its bits."""
