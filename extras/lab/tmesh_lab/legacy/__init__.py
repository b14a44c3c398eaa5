"""Measurements of earlier releases, whose tables no page shows. Their commands still work."""
