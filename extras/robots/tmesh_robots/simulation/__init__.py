"""The application in the simulator: flights and sites, their lies, baselines and scores."""
