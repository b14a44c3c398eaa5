"""Compiles LLVM's language to machine code, and caches that on disk, without importing Numba.

Numba's variables for the processor and the cache apply here too, so one setting serves all kernels.
"""

import contextlib
import functools
import hashlib
import logging
import os
from collections.abc import Callable
from pathlib import Path
from typing import Any, NamedTuple

from llvmlite import binding

from tmesh.support.errors import FileError
from tmesh.support.files import locate_cache, replacing
from tmesh.support.garbage import pause_collector

log = logging.getLogger("tmesh")

#: Why this process has compiled kernels that it could not store.
failures: list[str] = []

#: The name of a module's only function.
ENTRY = "kernel"

_CHECKSUM_BYTES = hashlib.sha256().digest_size


class Processor(NamedTuple):
    """The processor that kernels are compiled for, in LLVM's terms."""

    triple: str
    name: str
    features: str

    @property
    def is_arm(self) -> bool:
        """Whether this is a 64-bit ARM, which always has NEON."""
        return self.triple.startswith(("aarch64-", "arm64-"))

    def has(self, feature: str) -> bool:
        """Tell whether the processor has a `feature` such as ``avx2``."""
        return f"+{feature}," in f"{self.features},"


@functools.cache
def find_processor() -> Processor:
    """Return this machine's processor, or that of ``NUMBA_CPU_NAME`` and ``NUMBA_CPU_FEATURES``."""
    name, features = os.environ.get("NUMBA_CPU_NAME"), ""
    if name != "generic":
        with contextlib.suppress(RuntimeError):  # LLVM cannot ask every system
            features = binding.get_host_cpu_features().flatten()
    if os.environ.get("NUMBA_ENABLE_AVX") == "0":
        features = features.replace("+avx", "-avx") + ",-avx" * ("+avx" in features)
    features = os.environ.get("NUMBA_CPU_FEATURES", features)
    return Processor(binding.get_process_triple(), name or binding.get_host_cpu_name(), features)


def locate_kernels() -> Path:
    """Return the folder that caches machine code. It may not exist."""
    return Path(os.environ.get("NUMBA_CACHE_DIR") or locate_cache() / "numba")


def has_cached_kernels() -> bool:
    """Tell whether Numba has stored any kernel in the cache."""
    try:
        return any(locate_kernels().glob("*/*/*.nbi"))
    except FileError, OSError:
        return False


def report_failure(reason: str) -> None:
    """Note that a kernel could not be stored. Only the first failure is logged."""
    if not failures:
        log.warning(
            "compiling kernels without a cache, so each start is slow (%s): set TMESH_CACHE to a "
            "folder that is writable, or that `tmesh doctor --compile` filled for this processor",
            reason,
        )
    failures.append(reason)


def load_function(key: str, emit: Callable[[], str], is_current: Callable[[], bool]) -> int:
    """Return the address of the function `ENTRY` in the module whose text `emit` returns.

    `key` must determine that text, since `emit` is not called if the cache has the code. The code
    is stored only if the key `is_current`, which it is not after an update of the running program.
    """
    processor = find_processor()
    binding.initialize_native_target()
    binding.initialize_native_asmprinter()
    binding.initialize_native_asmparser()
    machine = binding.Target.from_triple(processor.triple).create_target_machine(
        processor.name, processor.features, opt=1, reloc="pic", codemodel="small"
    )
    identity = repr((key, processor, binding.llvm_version_info)).encode()
    name = f"llvm/{hashlib.sha256(identity).hexdigest()[:32]}.code"
    if not (code := _read_code(name)):
        with pause_collector():
            code = _compile_module(emit(), machine)
        if is_current():
            _store_code(name, code)
    engine = binding.create_mcjit_compiler(binding.parse_assembly(""), machine)
    engine.add_object_file(binding.ObjectFileRef.from_data(code))
    engine.finalize_object()
    address = engine.get_function_address(ENTRY)
    engine.detach()  # the code must last as long as the process
    return int(address)


def _compile_module(text: str, machine: Any) -> bytes:
    """Compile with few passes, as the kernels state their own vectors and loops."""
    module = binding.parse_assembly(text)
    module.triple, module.data_layout = machine.triple, str(machine.target_data)
    module.verify()
    passes = binding.create_new_module_pass_manager()
    passes.add_sroa_pass()
    passes.add_instruction_combine_pass()
    passes.run(module, binding.create_pass_builder(machine, binding.PipelineTuningOptions()))
    return bytes(machine.emit_object(module))


def _read_code(name: str) -> bytes | None:
    try:
        stored = (locate_kernels() / name).read_bytes()
    except FileError, OSError:
        return None
    checksum, code = stored[:_CHECKSUM_BYTES], stored[_CHECKSUM_BYTES:]
    return code if hashlib.sha256(code).digest() == checksum else None


def _store_code(name: str, code: bytes) -> None:
    try:
        with replacing(locate_kernels() / name) as path:
            path.write_bytes(hashlib.sha256(code).digest() + code)
    except FileError as error:
        report_failure(str(error))
