"""The tables of a node's file `*.ledger`. docs/formats.md says what each holds."""

from tmesh.node.storage.checked_tables import TableSchema
from tmesh.payments.transfers import PAD_PREFIX

#: Version 1 is that of release 0.12.0. It has no checksums, no history and no counts.
VERSION = 2

_OUTPUT = "id BLOB, issuer BLOB, asset TEXT, amount INTEGER, owner BLOB, team TEXT"

# No block can replace these.
NODE = TableSchema("node", "id INTEGER, owner BLOB, starts INTEGER")
COUNTS = TableSchema("counts", "team TEXT, reached INTEGER, wanted INTEGER")
NAMES = TableSchema("names", "asset TEXT, issuer BLOB")
CALLS = TableSchema(
    "calls",
    "id TEXT, id_hash INTEGER, body BLOB, proofs BLOB, is_bare INTEGER",
    has_long_rows=True,
)

# The blocks and receipts.
LOGS = TableSchema("logs", "id INTEGER, source TEXT, target TEXT, length INTEGER, slots INTEGER")
ITEMS = TableSchema(
    "items",
    "log INTEGER, position INTEGER, key BLOB, checksum BLOB, bytes BLOB",
    keys=2,
    has_long_rows=True,
)

# The teams' state.
SLOTS = TableSchema("slots", "team TEXT, number INTEGER, is_backed INTEGER", keys=2)
COMMITS = TableSchema("commits", "id BLOB, team TEXT, slot INTEGER, place INTEGER")
IMPORTS = TableSchema("imports", "id BLOB, team TEXT")
OUTPUTS = TableSchema("outputs", _OUTPUT)

# The wallet. A sum of amounts can exceed SQLite's integers, so it is text.
WALLET = TableSchema("wallet", _OUTPUT)
HOLDINGS = TableSchema("holdings", "asset TEXT, issuer BLOB, team TEXT, amount TEXT", keys=3)
SIGNED = TableSchema("signed", "nonce BLOB, id BLOB")
HISTORY = TableSchema(
    "history",
    "position INTEGER, digest BLOB, part INTEGER, direction TEXT, amount TEXT, asset TEXT, "
    "issuer BLOB, payer BLOB, payee BLOB, memo TEXT, team TEXT, height INTEGER, id BLOB",
    has_long_rows=True,
)

#: A rebuild derives these tables again. It keeps the history, so that cursors stay valid.
_REBUILT = (HOLDINGS, WALLET, SIGNED, LOGS, SLOTS, OUTPUTS, IMPORTS, COMMITS, ITEMS)

#: In the order of a scrub. It starts with the short tables, and those that a balance comes from.
TABLES = (NODE, COUNTS, NAMES, *_REBUILT, CALLS, HISTORY)

#: Selects the pads among the outputs. Only a query with these words can use their index.
IS_PAD = f"owner = x'' AND asset GLOB '{PAD_PREFIX}*'"

#: No payment writes to this index. A file of an earlier release gets it when it is opened.
PAD_INDEX = f"CREATE INDEX IF NOT EXISTS pads ON outputs (issuer, asset, team) WHERE {IS_PAD}"

STATEMENTS = (
    *(table.definition for table in TABLES),
    "CREATE UNIQUE INDEX items_by_key ON items (key, log)",
    "CREATE INDEX wallet_by_amount ON wallet (owner, issuer, asset, amount)",
    "CREATE INDEX holdings_by_team ON holdings (team)",
    "CREATE INDEX history_by_block ON history (team, height)",
    PAD_INDEX,
    # One flipped bit cannot hide a call from both this index and the primary key.
    "CREATE INDEX calls_by_hash ON calls (id_hash)",
    # The items that a rebuild has yet to verify. Their signatures replace a checksum.
    "CREATE TABLE spares (number INTEGER PRIMARY KEY, bytes BLOB)",
    f"PRAGMA user_version = {VERSION}",
)
