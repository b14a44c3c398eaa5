"""The client and the integer model of the older sweep unit, `tmesh_legacy.hw.sweeps`."""
