"""Helpers that every room uses: errors, checks, files, settings, compilation and plug-ins."""
