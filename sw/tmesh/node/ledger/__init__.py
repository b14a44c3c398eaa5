"""The ledger on a real node.

`service` runs the rules of `tmesh.payments`, with the user's `judge`, and knows their `freshness`.
Its `events` end the `waits` of the users' calls. It writes its file in `batches`, `repairs` it, and
logs its `progress`.

`payer` sees a call through to its end: `call_ids` finds its earlier transfers, `planner` signs the
next one, and `settler` lists it. `reader` answers the calls that pay nothing, and `offline` and
`restore` those that need no running node. `tenant` takes and releases pads, and ends their `terms`.

`calls` has the methods of `node.ledger`, which `server` and `client` carry over the control socket
as `commands`. `requests` is the light part of that client, which the commands use.
"""
