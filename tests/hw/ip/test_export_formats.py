"""The sheet, the header and the testbench of an exported tensor block follow its format."""

import re

import numpy as np
import pytest
from scipy.stats import unitary_group

from tests.hw.ip.test_design import run
from tests.hw.ip.test_promises import write_file
from tests.hw.ip.test_sheets import load, read
from tests.hw.ip.test_tensor_exports import needs_icarus
from tmesh.cli import main
from tmesh_hw.catalogue import block
from tmesh_hw.export import Packets
from tmesh_sim.exports import findings

BLOCKS = "tensor-kronecker", "tensor-mac", "tensor-partial-trace", "tensor-step"


def draw_steps(rng, count, f):
    """Draw words of unitaries (count, 4, 4) and of packed qubits (count, 2, 4)."""
    u = unitary_group.rvs(4, count, random_state=rng) * 2**f
    bloch = rng.normal(size=(count, 2, 3))
    z, x, y = np.moveaxis(0.499 * bloch / np.linalg.norm(bloch, axis=-1, keepdims=True), -1, 0)
    return np.rint(u), np.rint(np.stack([0.5 + z, 0.5 - z, x, y], axis=-1) * 2**f).astype(int)


@pytest.mark.parametrize("f", [10, 12, 23, 24])
@pytest.mark.parametrize("name", BLOCKS)
def test_the_program_of_a_sheet_gives_the_bits_of_the_model(name, f):
    made, rng = block(f"{name} f={f}"), np.random.default_rng(f)
    sheet, fields = load(made), Packets(made).numbers["i"]
    limits = np.array([1 << field.width - 1 for field in fields])
    sent = rng.integers(-limits, limits, (100, len(fields))) >> rng.integers(4, size=(100, 1))
    sent[:, limits == 1] = rng.integers(2, size=(100, sum(limits == 1)))
    if name == "tensor-step":
        sent[:50] = draw_steps(rng, 50, f)[1].reshape(50, 8)
    for operand, row in zip(sent.tolist(), made.model(sent).tolist(), strict=True):
        (result,) = sheet.compute(**read(made.i.payload.shape(), iter(operand)))
        wanted = read(made.o.payload.shape(), iter(row))
        np.testing.assert_equal({key: np.array(x) for key, x in result.items()}, wanted)


@pytest.mark.parametrize("f", [10, 12, 24])
def test_a_step_keeps_the_bound_and_the_bits_of_its_sheet_under_unitaries(f):
    made, text = block(f"tensor-step f={f}"), write_file("md", f"tensor-step f={f}")
    sheet, (operators, pairs) = load(made), draw_steps(np.random.default_rng(f), 200, f)
    results = made.model(
        pairs.reshape(-1, 8), operators.view(float).reshape(-1, 4, 4, 2).astype(int)
    )
    errors = []
    for u, (a, b), result in zip(operators, pairs, results, strict=True):
        (computed,) = sheet.compute(a, b, u)
        assert np.hstack(list(computed.values())).tolist() == result.tolist()
        left, right = (np.array([[p, re + 1j * im], [re - 1j * im, q]]) for p, q, re, im in (a, b))
        y = (u @ np.kron(left, right) @ u.conj().T).reshape(2, 2, 2, 2)
        traces = np.array([np.einsum("ikjk->ij", y), np.einsum("kikj->ij", y)])
        exact = (traces / np.trace(traces[0]).real).reshape(2, 4).view(float)[:, [0, 6, 2, 3]]
        errors.append(abs(exact.ravel() * 2**f - result[:8]).max())
    assert 0.5 < max(errors) <= float(re.search(r"errs by at most ([\d.]+) LSB", text)[1])
    assert ("no bound holds" in text) == (f == 10)


@pytest.mark.parametrize("f", [12, 16, 24])
def test_a_sheet_calls_no_depth_safe_since_a_short_circuit_errs_without_a_flag(f):
    """The tilt from |+⟩|+⟩ rounds to zero, but CNOTs in both directions amplify it in float64."""
    made, x = block(f"tensor-step f={f}"), np.full(2, 1 - 2.0 ** -(f + 2))
    pair = np.rint(2 ** (f - 1) * np.hstack([[1, 1, each, 0] for each in x])).astype(int)[None]
    for control in [0, 1] * 20:
        cnot = 2**f * np.eye(4, dtype=int)[[0, 3, 2, 1] if control else [0, 1, 3, 2]]
        pair, flags = np.split(made.model(pair, np.stack([cnot, 0 * cnot], axis=-1)), [8], axis=1)
        x[control] = x.prod()  # ⟨X⟩ of both qubits
        assert not flags.any()
    assert abs(pair[0, [2, 6]] / 2**f - x / 2).max() > 0.1
    sheet = write_file("md", f"tensor-step f={f}")
    assert "no number of steps is safe" in sheet
    assert not re.search(r"keep η|within [\d,]+ steps", sheet)


@pytest.mark.parametrize("f", [12, 24])
def test_the_sheets_state_their_own_format_and_no_other(f):
    kronecker, mac, trace, step = sheets = [write_file("md", f"{n} f={f}") for n in BLOCKS]
    assert f"have {f} fraction bits. `k` has {f + 1}," in kronecker
    assert f"`y` has {f} more" in mac
    assert f"`y`: {2 * f + 1} behind" in trace
    for fact in f"so {2**f} means 1", f"beyond {f + 2} bits":
        assert fact in step
    for sheet in sheets:
        assert not re.search(r"16 fraction|65536|Q\(2,16\)|¹⁶|MHz|\$", sheet)
        assert "has not been routed" in sheet


@pytest.mark.parametrize(("f", "words"), [(12, 1), (24, 2)])
def test_the_headers_have_the_fraction_bits_and_the_words_of_their_format(f, words, tmp_path):
    checks = (
        f"B_A_FRACTION == {f} && B_K_FRACTION == {f + 1} && B_ROW_FRACTION == {f}",
        f"B_U_FRACTION == {f} && sizeof(b_reply) == {48 * words}",
        f"sizeof(b_command) == {48 * words} && sizeof(b_reply) == {32 * words}",
        f"B_ONE == {2**f} && B_A_FRACTION == {f} && sizeof(b_command) == 32",
    )
    for name, check in zip(BLOCKS, checks, strict=True):
        header = write_file("h", f"{name} f={f}")
        assert not re.search("16 fraction|18 bits|33 behind", header)
        (tmp_path / "b.c").write_text(f'{header}_Static_assert({check}, "");', "utf-8")
        run(tmp_path, "gcc", "-fsyntax-only", "-Wall", "-Werror", "b.c")


@pytest.mark.parametrize("value", ["9", "25", "12.5", "true"])
@pytest.mark.parametrize("name", BLOCKS)
def test_a_format_that_a_block_cannot_have_is_refused_in_one_line(name, value, tmp_path, capsys):
    assert main(["verilog", f"{name} f={value}", f"--folder={tmp_path}"]) == 2
    assert re.fullmatch(r".*\bf must be .*\n", capsys.readouterr().err)


@needs_icarus
@pytest.mark.slow
@pytest.mark.long_cases(name=BLOCKS[:2], f=[10, 12, 17])
@pytest.mark.parametrize("f", [10, 12, 17, 24])
@pytest.mark.parametrize("name", BLOCKS)
def test_a_format_passes_the_linters_and_its_own_testbench(name, f, tmp_path):
    text = f"{name} f={f}" + " interval=16" * (name != "tensor-partial-trace")
    assert main(["verilog", text, "--name=mine", f"--folder={tmp_path}"]) == 0
    assert findings((tmp_path / "mine.v").read_text("utf-8")).clean
    command = re.search("iverilog .*", (tmp_path / "mine.tb.v").read_text("utf-8"))[0]
    assert "PASS: 32 beats" in run(tmp_path, "sh", "-c", command)
