"""Exported Verilog keeps its ports, registers and header, and passes each release's testbench."""

import pytest

from tests.records.checks.exports import check_export, check_interface_and_bench
from tests.records.releases import V7, V8, V9, V10, V11, V12, each

EXPORTS = {record: record["blocks"] for record in (V8, V9, V10, V11, V12)}
EXPORTS[V8] = V8["blocks"] | V8["engines"]


@pytest.mark.slow
@pytest.mark.long_cases(record=[V10, V11, V12], name=["jacobi", "kria", "engine", "step", "mac"])
@each("name", EXPORTS)
def test_an_export_keeps_its_interface_and_passes_its_released_bench(record, name, copy):
    check_interface_and_bench(name, EXPORTS[record][name])


@pytest.mark.slow
@pytest.mark.long_cases(engine=["ecpix5-tensor"])
@each("engine", {V7: V7["verilog"]})
def test_an_engine_keeps_its_ports_and_registers(engine, copy):
    check_export(engine, V7["verilog"][engine])
