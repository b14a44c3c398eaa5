"""Lists each module of each release with its public names, from git's history.

`python -m tests.compat.released_names` prints those that the installed package cannot load.
"""

import ast
import collections
import importlib
import io
import re
import tarfile

from tests.sources import TOPS, archive_sources

RELEASES = (
    *("e2e02b9", "28025b9", "c4705b8", "b462a5ac", "13e1bd15", "a4464efa"),
    *("88a200c2", "ba513708", "6b80fc9b", "0dec8ff3", "3da3ad1d", "9ef5dfa6", "87078b20"),
)


def list_names(releases=RELEASES):
    """Map each module to the public names that it has defined, or listed in `__all__`."""
    names = collections.defaultdict(set)
    for release in releases:
        packed = archive_sources(release, TOPS.values())
        with tarfile.open(fileobj=io.BytesIO(packed)) as archive:
            for file in archive:
                source = re.search(r"/(tmesh\w*/.+)\.py$", file.name)
                if source and "__main__" not in file.name:
                    module = source[1].replace("/", ".").removesuffix(".__init__")
                    defined = list_definitions(ast.parse(archive.extractfile(file).read()))
                    names[module].update(name for name in defined if name[0] != "_")
    return names


def list_definitions(tree):
    for node in tree.body:
        match node:
            case ast.Assign(targets=[ast.Name(id="__all__")]):
                yield from ast.literal_eval(node.value)
            case ast.Assign(targets=[target, *_]) | ast.AnnAssign(target=target):
                names = (each for each in ast.walk(target) if isinstance(each, ast.Name))
                yield from (each.id for each in names if isinstance(each.ctx, ast.Store))
            case ast.FunctionDef() | ast.AsyncFunctionDef() | ast.ClassDef():
                yield node.name


def find_missing(names):
    """Yield each `module` that does not load, and each `module:name` that the others lack."""
    for path, own in sorted(names.items()):
        try:
            module = importlib.import_module(path)
            dir(module)  # an old path loads its module at the first use
        except ModuleNotFoundError:
            yield path
        else:
            yield from (f"{path}:{name}" for name in sorted(own) if not hasattr(module, name))


if __name__ == "__main__":
    print(*find_missing(list_names()), sep="\n")
