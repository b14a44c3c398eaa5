"""The data that robots sign and store: reports, maps and checkpoints, with their bytes."""
