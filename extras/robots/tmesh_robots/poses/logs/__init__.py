"""The path from a row, a record or a message to a measurement of the kind *trail*.

1. A source yields `entries`: `tables`, `pyfg`, or `poses.topics` for bags and the live bridge.
2. The `roster` names both ends of each entry, gives it to a robot, and checks it.
3. The bridge adds the entry to its trail. For `files`, `assembly` collects all entries in a `log`.
4. `checks` holds the readers' guesses against that whole log.
"""
