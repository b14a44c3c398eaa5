"""The units that only the configurations of earlier releases use."""
