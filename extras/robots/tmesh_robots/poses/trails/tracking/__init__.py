"""The ensemble filter, which carries a map from one checkpoint to the next."""
