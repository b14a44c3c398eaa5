"""Names the peers of ranges in arrays, whose fields have no usual name for a peer."""

import re
from collections import defaultdict
from collections.abc import Callable, Iterable, Mapping

#: A field with more values holds counts or times.
_MAX_IDS = 256

_ID_FIELD = re.compile(r"(\b|_)(ids?|addr\w*|mac\w*)$|I[dD]s?$")


class ArrayIndex(str):
    """A peer that only its index names. `ids` has the texts and whole numbers beside its range."""

    ids: Mapping[str, str]


class PeerChooser:
    """Chooses between an array's index and its fields. `knows` tells the ids of the swarm."""

    def __init__(self) -> None:
        #: The values of each field that may hold ids, and under "" the indices.
        self._values = defaultdict[str, set[str]](set)
        self._refuted, self._differing = set[str](), set[str]()
        self._has_several = False  # in one message, which would have refuted a flag

    def observe(self, peers: Iterable[str]) -> None:
        """Take the peers of one message. An id is not negative, and occurs only once in it."""
        columns = defaultdict[str, dict[str, str]](dict)
        for peer in peers:
            if isinstance(peer, ArrayIndex):
                for path, name in {"": peer, **peer.ids}.items():
                    columns[path][peer] = name
        for path in columns.keys() - self._refuted:
            names = {*columns[path].values()}
            self._values[path] |= names
            self._has_several |= len(names) > 1
            if any(index != name for index, name in columns[path].items()):
                self._differing.add(path)
            is_id = len(names) == len(columns[path]) and all(n[:1] not in "-" for n in names)
            if path and not (is_id and len(self._values[path]) <= _MAX_IDS):
                self._refuted.add(path)
                del self._values[path]

    def choose(self, knows: Callable[[str], bool]) -> str:
        """Return the field with only known ids, or with mostly and no fewer than the index.

        Return "" if the index names the peers.
        """
        fields, least = [], sum(map(knows, self._values.get("", ())))
        for path in self._list_fields():
            known, count = sum(map(knows, self._values[path])), len(self._values[path])
            is_sure = known == count and (self._has_several or _ID_FIELD.search(path))
            if is_sure or known >= max(least, count // 2 + 1):
                fields.append(path)
        return max(fields, key=self._differing.__contains__, default="")

    def explain(self, knows: Callable[[str], bool]) -> str:
        """Say what names the peers, or return "" if no index could."""
        if not self._values:
            return ""
        if path := self.choose(knows):
            other = "--range-fields peer=index takes the array's index instead"
            return f"the field {path!r} names the peers, as it holds known ids; {other}"
        if not (unread := [path for path in self._list_fields() if path in self._differing]):
            return "an array's index names the peers, from 0"
        doubt = f"an array's index names the peers, but the field {unread[0]!r} seems to hold ids"
        return f"{doubt}; if so, give --range-fields peer={unread[0]}"

    def _list_fields(self) -> list[str]:
        """List the fields that may hold ids. One with a single value may well be a status."""
        values = sorted(self._values.items(), key=lambda pair: pair[0])
        fields = [p for p, names in values if p and (len(names) > 1 or _ID_FIELD.search(p))]
        return sorted(fields, key=lambda path: not _ID_FIELD.search(path))


def name_peer(peer: str, path: str) -> str:
    """Replace an array's index by the id in the field `path`, if there is one."""
    return str(peer.ids.get(path, peer)) if isinstance(peer, ArrayIndex) else peer
