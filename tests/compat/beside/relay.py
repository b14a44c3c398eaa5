"""The last release's relay and section, inside an agent of the working tree."""

import functools
import subprocess
import sys
import types

from tests.compat.beside.compare import LAST_RELEASE, ROOT

PACKAGE = "tmesh.consensus.sections"

#: The modules that are taken from the release. Each imports only earlier ones of them.
MODULES = "orders", "base_relay", "broadcast", "relay", "section", "instance"


@functools.cache
def load_instance_class():
    """Return the release's class of an open slot, for `SectionAgent.instance_class`."""
    for name in MODULES:
        path = f"{LAST_RELEASE}:sw/{PACKAGE.replace('.', '/')}/{name}.py"
        source = subprocess.check_output(["git", "show", path], cwd=ROOT, text=True)
        for other in MODULES:
            source = source.replace(f"from {PACKAGE}.{other} ", f"from released_{other} ")
        module = sys.modules[f"released_{name}"] = types.ModuleType(f"released_{name}")
        exec(compile(source, path, "exec"), vars(module))
    return module.Instance
