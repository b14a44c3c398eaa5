"""Rendering of results: summaries, tables, pictures and pages."""
