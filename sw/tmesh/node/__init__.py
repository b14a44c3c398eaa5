"""One agent on a real network: clock, sockets, disk, and the files of its machine.

This package imports nothing, so that a command to a running node starts quickly.
"""
