"""The exception by which the ledger's judges report a broken promise."""


class Violation(Exception):
    """A broken promise."""


def require(holds, complaint):
    if not holds:
        raise Violation(complaint)
