"""The node: runs one agent on a real network, with a real clock, sockets and files.

This file imports no submodules, so that command-line calls to a running node start quickly.
"""
