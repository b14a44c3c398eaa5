"""The kind *transaction*: beliefs become qubits, and the core decides. Start at `stages`."""
