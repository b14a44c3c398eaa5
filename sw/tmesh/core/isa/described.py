"""Integer enumerations whose members carry a description."""

import enum


class Described(enum.IntEnum):
    """An `IntEnum` whose members have a `meaning`, which the tables in docs/ print."""

    meaning: str

    def __new__(cls, value: int, meaning: str = "") -> "Described":
        member = int.__new__(cls, value)
        member._value_ = value
        member.meaning = meaning
        return member
