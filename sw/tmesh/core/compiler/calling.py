"""Makes a kernel's machine code a built-in function of Python.

One short adapter serves all kernels. It converts the arguments by CPython's stable API, and finds
an array's memory by the buffer protocol. A call thus takes a tenth of the time that ``ctypes``
needs, which decides the speed of a small batch.
"""

import ctypes
import functools
import struct
from collections.abc import Callable, Sequence
from typing import Any

from tmesh.support import machine_code

#: The most arguments of a kernel.
MAX_ARGUMENTS = 64

#: The codes of an argument's type. All others are arrays.
_CODES = {int: 0, float: 1}
_ARRAY = 2

_METH_FASTCALL = 0x80

#: The adapter is the method of a record of 64-bit words: the kernel's address, whether it releases
#: the GIL, the number of its arguments, and their codes. The kernel gets a word for each argument.
_ADAPTER = f"""
%Py_buffer = type {{ ptr, ptr, i64, i64, i32, i32, ptr, ptr, ptr, ptr, ptr }}

declare ptr @PyBytes_AsString(ptr)
declare i64 @PyLong_AsUnsignedLongLongMask(ptr)
declare double @PyFloat_AsDouble(ptr)
declare i32 @PyObject_GetBuffer(ptr, ptr, i32)
declare void @PyBuffer_Release(ptr)
declare ptr @PyErr_Occurred()
declare i32 @PyErr_BadArgument()
declare ptr @PyEval_SaveThread()
declare void @PyEval_RestoreThread(ptr)
declare ptr @PyLong_FromLongLong(i64)

define ptr @{machine_code.ENTRY}(ptr %self, ptr %arguments, i64 %count) nounwind {{
start:
  %words = alloca i64, i64 {MAX_ARGUMENTS}
  %views = alloca %Py_buffer, i64 {MAX_ARGUMENTS}
  %record = call ptr @PyBytes_AsString(ptr %self)
  %count_address = getelementptr i64, ptr %record, i64 2
  %codes = getelementptr i64, ptr %record, i64 3
  %expected = load i64, ptr %count_address
  %is_complete = icmp eq i64 %count, %expected
  br i1 %is_complete, label %next, label %refuse
refuse:
  call i32 @PyErr_BadArgument()
  ret ptr null

next:
  %n = phi i64 [ 0, %start ], [ %following, %check_number ], [ %following, %array_found ]
  %held = phi i64 [ 0, %start ], [ %held, %check_number ], [ %more, %array_found ]
  %following = add i64 %n, 1
  %is_done = icmp eq i64 %n, %count
  br i1 %is_done, label %run, label %convert
convert:
  %object_address = getelementptr ptr, ptr %arguments, i64 %n
  %object = load ptr, ptr %object_address
  %word = getelementptr i64, ptr %words, i64 %n
  %code_address = getelementptr i64, ptr %codes, i64 %n
  %code = load i64, ptr %code_address
  switch i64 %code, label %array [ i64 {_CODES[int]}, label %int i64 {_CODES[float]}, label %float ]
int:
  %integer = call i64 @PyLong_AsUnsignedLongLongMask(ptr %object)
  store i64 %integer, ptr %word
  br label %check_number
float:
  %real = call double @PyFloat_AsDouble(ptr %object)
  store double %real, ptr %word
  br label %check_number
check_number:
  %error = call ptr @PyErr_Occurred()
  %is_number = icmp eq ptr %error, null
  br i1 %is_number, label %next, label %release
array:
  %view = getelementptr %Py_buffer, ptr %views, i64 %held
  %status = call i32 @PyObject_GetBuffer(ptr %object, ptr %view, i32 0)
  %is_contiguous = icmp eq i32 %status, 0
  br i1 %is_contiguous, label %array_found, label %release
array_found:
  %memory = load ptr, ptr %view
  store ptr %memory, ptr %word
  %more = add i64 %held, 1
  br label %next

run:
  %function = load ptr, ptr %record
  %is_long_address = getelementptr i64, ptr %record, i64 1
  %is_long = load i64, ptr %is_long_address
  %is_short = icmp eq i64 %is_long, 0
  br i1 %is_short, label %with_gil, label %without_gil
with_gil:
  %short_count = call i64 %function(ptr %words)
  %short_result = call ptr @PyLong_FromLongLong(i64 %short_count)
  br label %release
without_gil:
  %thread = call ptr @PyEval_SaveThread()
  %long_count = call i64 %function(ptr %words)
  call void @PyEval_RestoreThread(ptr %thread)
  %long_result = call ptr @PyLong_FromLongLong(i64 %long_count)
  br label %release

release:
  %result = phi ptr [ null, %check_number ], [ null, %array ], [ %short_result, %with_gil ],
    [ %long_result, %without_gil ], [ %result, %release_view ]
  %left = phi i64 [ %held, %check_number ], [ %held, %array ], [ %held, %with_gil ],
    [ %held, %without_gil ], [ %last, %release_view ]
  %is_released = icmp eq i64 %left, 0
  br i1 %is_released, label %finish, label %release_view
release_view:
  %last = sub i64 %left, 1
  %last_view = getelementptr %Py_buffer, ptr %views, i64 %last
  call void @PyBuffer_Release(ptr %last_view)
  br label %release
finish:
  ret ptr %result
}}
"""


class _MethodDefinition(ctypes.Structure):
    """CPython's ``PyMethodDef``."""

    _fields_ = (
        ("name", ctypes.c_char_p),
        ("function", ctypes.c_void_p),
        ("flags", ctypes.c_int),
        ("doc", ctypes.c_char_p),
    )


def wrap_kernel(address: int, kinds: Sequence[Any], *, is_long: bool) -> Callable[..., int]:
    """Return the kernel at `address` as a function. Only one that `is_long` releases the GIL.

    Each of `kinds` is ``int`` or ``float`` for a number, and anything else for an array. The
    function refuses an array that is not C-contiguous, but checks neither its type nor its size.
    """
    assert len(kinds) <= MAX_ARGUMENTS
    words = [address, is_long, len(kinds), *(_CODES.get(kind, _ARRAY) for kind in kinds)]
    return _load_adapter()(struct.pack(f"{len(words)}Q", *words))


@functools.cache
def _load_adapter() -> Callable[[bytes], Callable[..., int]]:
    """Return a function that binds the adapter to a record."""
    address = machine_code.load_function(_ADAPTER, lambda: _ADAPTER, lambda: True)
    definition = _MethodDefinition(b"kernel", address, _METH_FASTCALL, None)
    # A built-in only points to its definition, which must therefore outlast this module.
    ctypes.pythonapi.Py_IncRef(ctypes.py_object(definition))
    signature = ctypes.PYFUNCTYPE(ctypes.py_object, ctypes.c_void_p, ctypes.py_object)
    create = signature(("PyCFunction_New", ctypes.pythonapi))
    return functools.partial(create, ctypes.addressof(definition))
