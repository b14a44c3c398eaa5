"""The host's side of resident states: Bloch vectors that stay in a device's memory between calls.

`store` defines the calls, and each kind of device has its subclass. `pauli` and `fractions` define
the bits of the gateware in `tmesh_legacy.hw`.
"""
