"""The ledger on a real node.

`service` runs the rules of `tmesh.payments`, with the user's `judge`. `payer` sees a payment
through to its end. `calls` has the methods of `node.ledger`, which `server` and `client` carry over
the control socket. `requests` is the light part of that client, which the commands use.
"""
