"""The kind *block*, in which a ledger decides many transfers at once. Start at `kind`.

This package treats a transfer as opaque bytes. `tmesh.payments` has the ledger's rules.
"""
