"""Synthesis of a component into a netlist of a vendor's cells."""
