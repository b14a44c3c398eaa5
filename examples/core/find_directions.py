"""MUSIC finds two sources with eight antennas, on the Verilated eigensolver (Schmidt 1986).

The covariance's eigenvectors of the six least eigenvalues span the noise. A source lies where the
array's response is orthogonal to them.
"""

import numpy as np
from matplotlib.figure import Figure
from scipy.signal import find_peaks

from tmesh_hw.catalogue import block
from tmesh_hw.export import simulation_verilog
from tmesh_sim.harness import VerilatedCore
from tmesh_sim.payload_rows import ports

ANTENNAS = 8
FRACTION = 16
SOURCES = np.array([-12.0, -4.0])  # degrees; closer than the array's beam is wide
SNAPSHOTS = 200
NOISE = 0.1  # of a source's amplitude


def steer(degrees):
    """Return the response of a line of antennas, half a wavelength apart, to each direction."""
    return np.exp(1j * np.pi * np.outer(np.arange(ANTENNAS), np.sin(np.radians(degrees))))


def solve_on_block(x):
    """Return the eigenvectors of `x` as columns, by ascending eigenvalue."""
    scaled = x * 2 ** np.floor(np.log2(1.9 / np.trace(x).real))  # eigenvalues below 2
    numbers = []
    for i, j in zip(*np.triu_indices(ANTENNAS), strict=True):
        numbers += [scaled[i, j].real, scaled[i, j].imag] if i < j else [scaled[i, i].real]
    words = np.rint(np.array(numbers) * 2**FRACTION).astype(np.int64)
    solver = block(f"parallel-jacobi n={ANTENNAS}")  # tensor-jacobi has the same words
    with VerilatedCore(ports(solver), simulation_verilog(solver)) as core:
        replies, cycles = core.run(words[:, None], answers=ANTENNAS + 2 * ANTENNAS**2 + 1)
    *result, flags = replies[:, 0]
    assert not flags, "saturated or unconverged"
    print(f"the block took {cycles:,} cycles")
    parts = np.reshape(result[ANTENNAS:], (ANTENNAS, ANTENNAS, 2)) / 2 ** (FRACTION + 6)
    return parts @ [1, 1j]


rng = np.random.default_rng(0)
signals = rng.normal(size=(len(SOURCES), SNAPSHOTS, 2)) @ [1, 1j]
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
