"""The application: poses for robots, with their gateware, simulations and commands."""
