"""Measurements of earlier releases, whose figures no page shows. Their commands still work."""
