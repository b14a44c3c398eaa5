"""The engine's interface, defined once: its commands, and their encoding.

A command travels as a packet of words. Between host and board, frames with a checksum carry these
words.

Gateware, models, client, tests and the tables in docs/ all read these definitions.
`commands` has one `CommandSpec` for each command: start there to add one.
"""
