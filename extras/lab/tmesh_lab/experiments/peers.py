"""Compiles the C of the peers, which are the programs that T-MESH is compared with."""

import ctypes
import subprocess
import tempfile
from pathlib import Path

from tmesh.support.errors import ToolError


def compile_c(source: Path) -> ctypes.CDLL:
    """Compile and load a C file with all instructions of this processor, such as AVX2 and FMA."""
    flags = ["-O3", "-march=native", "-ffp-contract=fast", "-fno-math-errno", "-shared", "-fPIC"]
    with tempfile.TemporaryDirectory() as folder:
        library = Path(folder) / f"{source.stem}.so"
        try:
            subprocess.run(["cc", *flags, source, "-o", library], check=True)
            return ctypes.CDLL(str(library))
        except (OSError, subprocess.CalledProcessError) as error:
            raise ToolError(f"cc failed (Debian: apt-get install gcc): {error}") from None
