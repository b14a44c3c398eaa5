"""The ledger's errors as the JSON of the control socket, and back."""

from collections.abc import Mapping
from typing import Any

from tmesh.payments.refusals import Cause, MayStillCommit, Refused
from tmesh.support.errors import InvalidInput, TMeshError


def describe_failure(error: Exception) -> dict[str, Any]:
    """Return the keys that an error of the ledger has beside `error`."""
    if isinstance(error, Refused):
        fields = {"cause": error.cause, "detail": error.detail, "may_commit": error.may_commit}
        if error.cause in (Cause.ID_REUSED, Cause.LAPSED):
            fields["committed"] = error.committed
        return fields if error.id is None else fields | {"id": error.id}
    if isinstance(error, MayStillCommit):
        return {"cause": None, "detail": error.reason, "may_commit": True, "id": error.id}
    return {}


def parse_failure(reply: Mapping[str, Any]) -> TMeshError:
    """Return the error that a reply of the control socket describes."""
    if "cause" not in reply:
        return InvalidInput(reply["error"])
    if reply["cause"] is None:
        return MayStillCommit(reply["detail"], reply["id"])
    fate = reply["may_commit"], reply.get("id"), reply.get("committed", False)
    return Refused(Cause(reply["cause"]), reply["detail"], *fate)
