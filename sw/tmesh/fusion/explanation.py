"""Says why a value is not backed, in the same words for all commands and logs."""


def explain_unbacked(kind: str, ambiguous: bool, faults: int | None = None) -> str:
    """Return the cause as a clause. `faults` is the number of tolerated liars, if it is known."""
    if ambiguous:
        return "a very different result fits nearly as well"
    liars = "liars" if faults is None else f"{faults:,} liar{'s' * (faults != 1)}"
    if faults == 0:
        return "no witness supports it"
    if kind == "map":
        return f"too few placed robots, or too few links between them, to withstand {liars}"
    lacking = {"trail": "placed robots", "choice": "witnesses favour it"}.get(kind, "witnesses")
    return f"too few {lacking} to outweigh {liars}"
