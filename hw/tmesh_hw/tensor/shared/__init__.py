"""The parts of both tensor units that do not depend on the width of their memories."""
