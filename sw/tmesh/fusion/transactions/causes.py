"""The causes of an undecided transaction. No vote covers them."""

import enum


class Undecided(enum.StrEnum):
    """Why a transaction neither committed nor aborted."""

    TOO_FEW_WITNESSES = "too few witnesses"
    TIED_RIVAL = "a rival with as many witnesses"
    NEAR_TIE = "a near tie"
    NO_MAJORITY = "no majority on the side of the mean"


def name_possible_causes(is_backed: bool) -> str:
    """Name the two causes that fit an undecided value, for a reader without its reports."""
    if is_backed:
        return f"{Undecided.NEAR_TIE}, or {Undecided.NO_MAJORITY}"
    return f"{Undecided.TOO_FEW_WITNESSES}, or {Undecided.TIED_RIVAL}"
