"""`tmesh measure asic`: estimates of area, clock and energy, from placed standard cells."""
