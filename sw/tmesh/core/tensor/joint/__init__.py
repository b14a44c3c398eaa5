"""A device's calls on joint states of up to six qubits. `golden.joint` defines their bits."""
