"""The owner of each package. The trunk runs with those of the application deleted."""

import importlib.util
from collections.abc import Iterator
from pathlib import Path
from typing import Literal

Owner = Literal["trunk", "application"]

#: The top-level packages of T-MESH.
PACKAGES = "tmesh", "tmesh_hw", "tmesh_sim", "tmesh_robots", "tmesh_lab"

#: The packages outside the trunk.
OWNERS: dict[str, Owner] = {
    "tmesh_robots": "application",
    "tmesh_lab.experiments.trails": "application",
    "tmesh_lab.experiments.poses": "application",
}


def find_owner(module: str) -> Owner:
    """Return the owner of a module or a package."""
    owners = (owner for package, owner in OWNERS.items() if f"{module}.".startswith(f"{package}."))
    return next(owners, "trunk")


def is_present(package: str) -> bool:
    """Tell whether this copy has a top-level package, without loading it."""
    return importlib.util.find_spec(package) is not None


def locate_sources(*sources: str) -> Iterator[Path]:
    """Yield the path of each source, such as ``tmesh/core``, whose package this copy has."""
    for source in sources:
        package, _, part = source.partition("/")
        spec = importlib.util.find_spec(package)
        if spec is not None and spec.origin is not None:
            yield Path(spec.origin).parent / part
