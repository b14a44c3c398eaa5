"""Says why a value is not backed, in the same words for all commands and logs."""

from tmesh.fusion.value import Value

_LACKS = {
    "choice": "too few witnesses favour it",
    **dict.fromkeys(("map", "trail"), "too few robots are placed and linked closely enough"),
}


def explain_unbacked(kind: str, ambiguous: bool, faults: int | None = None) -> str:
    """Return the cause as a clause. `faults` is the number of tolerated liars, if it is known."""
    if ambiguous:
        return "a very different result fits nearly as well"
    if kind == "transaction":
        return "its name has too few witnesses, or a rival has as many"
    lack = _LACKS.get(kind, "too few witnesses")
    if faults == 0:
        return lack
    liars = "liars" if faults is None else f"{faults:,} liar{'s' * (faults != 1)}"
    return f"{lack} to withstand {liars}"


def explain_verdict(verdict: Value, faults: int | None = None) -> str:
    """Return the cause for a value."""
    if verdict.unchecked:
        return "too few agents have a frame that a cycle of links checks"
    return explain_unbacked(verdict.kind, verdict.ambiguous, faults)
