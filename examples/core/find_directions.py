"""MUSIC finds a weak source beside a jammer, on the Verilated 8×8 eigensolver (Schmidt 1986).

The covariance's eigenvectors of the six least eigenvalues span the noise. A source lies where the
array's response is orthogonal to them.
"""

import numpy as np
from matplotlib.figure import Figure
from scipy.signal import find_peaks

from tmesh.core.tensor.golden.bounds import PARALLEL_JACOBI_RANGE
from tmesh_hw.catalogue import block
from tmesh_hw.export import simulation_verilog
from tmesh_sim.harness import VerilatedCore
from tmesh_sim.payload_rows import ports

ANTENNAS = 8
SOURCES = np.array([-20.0, 15.0])  # degrees: the weak source, and the jammer
JAMMER_DB = 40  # its power over the weak source's
SNAPSHOTS = 200
NOISE = 0.1  # of the weak source's amplitude

# Take the shortest format with enough range; see "Dynamic range" in docs/measured-core.md.
NEEDED_DB = JAMMER_DB + 9  # three more bits: at a range's end, a direction errs by up to 1°
FRACTION = min(f for f, decibels in PARALLEL_JACOBI_RANGE.items() if decibels >= NEEDED_DB)
MIN_GAP = 8  # in LSB, from the noise's eigenvalues to the weak source's


def steer(degrees):
    """Return the response of a line of antennas, half a wavelength apart, to each direction."""
    return np.exp(1j * np.pi * np.outer(np.arange(ANTENNAS), np.sin(np.radians(degrees))))


def check_gap(values):
    """Refuse eigenvalues whose weak source the rounding has buried, since no flag marks that."""
    gap = (values[-len(SOURCES)] - values[-len(SOURCES) - 1]) * 2**FRACTION
    assert gap >= MIN_GAP, f"a gap of {gap:.1f} LSB is too small: take more fraction bits"


def solve_on_block(x):
    """Return the eigenvectors of `x` as columns, by ascending eigenvalue."""
    scaled = x * 2 ** np.floor(np.log2(1.9 / np.trace(x).real))  # eigenvalues below 2
    numbers = []
    for i, j in zip(*np.triu_indices(ANTENNAS), strict=True):
        numbers += [scaled[i, j].real, scaled[i, j].imag] if i < j else [scaled[i, i].real]
    words = np.rint(np.array(numbers) * 2**FRACTION).astype(np.int64)
    solver = block(f"parallel-jacobi n={ANTENNAS} f={FRACTION}")
    with VerilatedCore(ports(solver), simulation_verilog(solver)) as core:
        replies, cycles = core.run(words[:, None], answers=ANTENNAS + 2 * ANTENNAS**2 + 1)
    *result, flags = replies[:, 0]
    assert not flags, "saturated or unconverged"
    values, parts = np.split(np.array(result) / 2**solver.form.result_fraction, [ANTENNAS])
    check_gap(values)
    print(f"the block took {cycles:,} cycles")
    return parts.reshape(ANTENNAS, ANTENNAS, 2) @ [1, 1j]


rng = np.random.default_rng(0)
signals = rng.normal(size=(len(SOURCES), SNAPSHOTS, 2)) @ [1, 1j]
signals[1] *= 10 ** (JAMMER_DB / 20)
noise = rng.normal(scale=NOISE, size=(ANTENNAS, SNAPSHOTS, 2)) @ [1, 1j]
received = steer(SOURCES) @ signals + noise
covariance = received @ received.conj().T / SNAPSHOTS

solvers = {
    "NumPy, float64": (np.linalg.eigh(covariance).eigenvectors, "-"),
    f"Verilated block, Q(2,{FRACTION})": (solve_on_block(covariance), "--"),
}
angles, spectra, directions = np.linspace(-60, 60, 2401), {}, {}
figure = Figure(layout="constrained")
axes = figure.subplots(subplot_kw={"xlabel": "direction, degrees", "ylabel": "MUSIC spectrum, dB"})
for name, (vectors, style) in solvers.items():
    leakage = np.linalg.norm(vectors[:, : -len(SOURCES)].conj().T @ steer(angles), axis=0)
    spectra[name] = -10 * np.log10(leakage**2 / ANTENNAS)
    peaks, _ = find_peaks(spectra[name])
    directions[name] = np.sort(angles[peaks[np.argsort(spectra[name][peaks])[-len(SOURCES) :]]])
    print(f"{name}: sources at", *(f"{angle:.2f}°" for angle in directions[name]))
    axes.plot(angles, spectra[name], style, label=name)
axes.vlines(SOURCES, *axes.get_ylim(), "grey", ":", label="true directions")
axes.legend()
figure.savefig("music.svg")
