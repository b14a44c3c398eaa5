"""Old members and arguments of today's classes and functions.

Importing a module of this package applies its patches. `tmesh.compat.moved.PATCHES` lists the
imports that trigger each module. A patch never changes a call that works without it.
"""
