"""Helpers that all packages use: errors, checks, files, settings, compilation and plug-ins."""
