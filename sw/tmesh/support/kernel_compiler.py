"""Numba's compiler, without the work that a kernel's callees do not need.

Numba optimises each callee on its own and generates its machine code, also for ``min`` or
``np.zeros``. It then links the callee's LLVM code into the kernel, and does both again.
"""

import functools
from typing import Any

from llvmlite import binding, ir
from numba.core import codegen, compiler

from tmesh.support.garbage import pause_collector


class KernelCompiler(compiler.Compiler):
    """Compiles a kernel. Numba's global lock keeps all other compilations out meanwhile."""

    def compile_extra(self, func: Any) -> Any:
        generator = self.state.targetctx.codegen()
        outer = generator.create_library
        generator.create_library = functools.partial(_LazyLibrary, generator)
        try:
            with pause_collector():
                return super().compile_extra(func)
        finally:
            generator.create_library = outer


class _LazyLibrary(codegen.JITCodeLibrary):
    """A function's LLVM code, which becomes machine code only if Numba asks for its address."""

    _has_machine_code = False

    def add_ir_module(self, ir_module: Any) -> None:
        if ir_module.name != "cfunc_wrapper":  # no C code calls a kernel's callees
            super().add_ir_module(ir_module)

    def get_pointer_to_function(self, name: str) -> Any:
        self._ensure_finalized()
        is_defined = any(function.name == name for function in self.get_defined_functions())
        if is_defined and not self._has_machine_code:
            self._has_machine_code = True
            super()._optimize_final_module()
            self._final_module.verify()
            super()._finalize_final_module()
        return super().get_pointer_to_function(name)

    def _optimize_final_module(self) -> None:
        """Wait for `get_pointer_to_function`."""

    def _finalize_final_module(self) -> None:
        """Define only the variables in which Numba stores each function's Python environment."""
        variables = self._codegen._create_empty_module(self.name)
        for name in (variable.name for variable in self._final_module.global_variables):
            if "NumbaEnv" in name and not self._codegen._engine.is_symbol_defined(name):
                variable = ir.GlobalVariable(variables, ir.IntType(8).as_pointer(), name)
                variable.linkage, variable.initializer = "common", variable.value_type(None)
        self._codegen._add_module(binding.parse_assembly(str(variables)))
        self._finalized = True
