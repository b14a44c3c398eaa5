"""`make mutants`: how many small changes do the tests notice?

`python tests/mutants/report.py SAMPLE SEED FLOOR [NAME …]` draws mutants of each package and
gateware block, or of the named ones. It prints a line for each, and the mutants that no test
noticed. All results are in build/mutants.json. The exit status is 1 if fewer than FLOOR percent
were noticed. The name `tensor` stands for the eight parts of the tensor engine.
"""

import itertools
import json
import sys
from collections.abc import Iterable, Iterator
from concurrent.futures import ProcessPoolExecutor
from pathlib import Path

import blocks
import packages

from tmesh.cli.entry import guarded
from tmesh.support.errors import InvalidInput
from tmesh.support.files import write_text


def measured(
    names: Iterable[str], sample: int, seed: int
) -> Iterator[tuple[str, list[tuple[str, bool]]]]:
    """The mutants of each name, and whether a test notices them: packages, then a block for each
    core."""
    for name in (name for name in names if name in packages.NAMED):
        yield name, packages.measure(name, sample, seed)
    some = [name for name in names if name in blocks.BLOCKS]
    with ProcessPoolExecutor() as pool:
        found = pool.map(blocks.measure, some, itertools.repeat(sample), itertools.repeat(seed))
        yield from zip(some, found, strict=True)


def main() -> int:
    """Measure, print and write."""
    sample, seed, floor, *names = sys.argv[1:]
    names = [part for name in names for part in (blocks.TENSOR if name == "tensor" else [name])]
    every = [*packages.NAMED, *blocks.BLOCKS]
    for name in names:
        if name not in every:
            raise InvalidInput(f"there is no {name}, only {', '.join(every)}")
    names = names or [*packages.PACKAGES, *blocks.BLOCKS]
    results, drawn, noticed = {}, 0, 0
    for name, found in measured(names, int(sample), int(seed)):
        survivors = [text for text, seen in found if not seen]
        results[name] = {"seed": int(seed), "drawn": len(found), "survivors": survivors}
        write_text(Path("build/mutants.json"), json.dumps(results, indent=2, ensure_ascii=False))
        drawn, noticed = drawn + len(found), noticed + len(found) - len(survivors)
        print(f"{name}: {len(found) - len(survivors)} of {len(found)} noticed", flush=True)
        for text in survivors:
            print(f"  {text}")
    return int(100 * noticed < int(floor) * drawn)


if __name__ == "__main__":
    sys.exit(guarded(main))
