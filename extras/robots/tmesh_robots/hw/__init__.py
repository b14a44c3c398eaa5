"""The gateware of the application: the units `relax` and `geometry`, and their ports."""
