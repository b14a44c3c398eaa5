"""Keeps programs written for earlier releases working, with deprecation warnings.

`moved` is the table of old names, and `importer` is the import hook that resolves them. The modules
in `patches` give today's classes their old members and arguments. The rest of T-MESH calls this
package only from `import tmesh`, the scenario parser and the commands. docs/upgrading.md describes
the changes for users.
"""
