"""Keeps the old call `tmesh_hw.export.verilog(component, platform)` working, with a warning.

New code writes `verilog(component, platform=platform)`, because the second positional argument is
now the name of the Verilog module.
"""

import sys
from typing import Any

from tmesh.legacy.first_release.patches.tools import Function, wrap
from tmesh.support.deprecation import warn_deprecated
from tmesh_hw import export


# In the package, the function `convert` hides the module of that name.
@wrap("verilog", sys.modules[export.verilog.__module__], export)
def _write_verilog(verilog: Function, component: Any, *rest: Any, **options: Any) -> Any:
    if len(rest) == 1 and not isinstance(rest[0], str | None):
        warn_deprecated("verilog(component, platform)", "write platform=")
        return verilog(component, export.TOP, platform=rest[0], **options)
    return verilog(component, *rest, **options)
