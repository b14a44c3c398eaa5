"""`tmesh measure area` and `boards`: the cells and the clock rates of designs in FPGAs."""
