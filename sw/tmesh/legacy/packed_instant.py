"""The form in which a pickled `Trail` of an earlier release holds each keyframe."""

import collections

#: `Trail.__setstate__` reads the first two fields.
PackedInstant = collections.namedtuple(
    "PackedInstant", "instant measured motion ranged ranges delays"
)
