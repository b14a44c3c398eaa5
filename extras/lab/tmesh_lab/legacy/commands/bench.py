"""`tmesh measure bench`: the core's speed beside that of other software."""

import dataclasses
from typing import Any

from tmesh.cli.entry import Interrupted
from tmesh.cli.options import JsonPath, Seed, check_outputs, write_json


def bench(seed: Seed = 0, json_path: JsonPath = None) -> None:
    """Measure the core's speed beside NumPy, QuTiP and other software."""
    from tmesh_lab.legacy.experiments import bench as benchmark

    check_outputs(json_path)
    measured: list[Any] = []
    try:
        for row in benchmark.rows(seed):
            measured.append(row)
            write_json(json_path, [dataclasses.asdict(kept_row) for kept_row in measured])
    except KeyboardInterrupt:
        kept = f"{len(measured)} rows are in {json_path}" if json_path and measured else "no file"
        raise Interrupted(f"{kept}; ratios hold within one run, so the next starts again") from None
    finally:
        print("\n".join(benchmark.table(measured)))
