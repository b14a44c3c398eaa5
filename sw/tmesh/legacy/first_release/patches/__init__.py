"""Patches that restore removed methods, attributes and arguments, so that old programs still run.

Importing a module of this package applies its patches to the current classes and functions. That
happens automatically when a patched module is imported; see `tmesh.legacy.old_paths.PATCHES`. A
patch never changes a call that works without it.
"""
