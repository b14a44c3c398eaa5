"""The tile path, which takes joint states of many qubits through the 4×4 pipeline."""
