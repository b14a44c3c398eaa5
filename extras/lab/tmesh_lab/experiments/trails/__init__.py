"""`tmesh measure trail`: accuracy and cost of the kind *trail*, in simulated and real swarms."""
