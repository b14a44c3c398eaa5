"""The records of SPECTRA: their documented bits, and the host's compiled loops for every size."""

import itertools

import numpy as np
import pytest

from tmesh import CoreConfig
from tmesh_robots.geometry.golden.spectra import pack_records
from tmesh_robots.geometry.spectra_client import SpectraClient
from tmesh_robots.geometry.tuned import records as tuned


@pytest.mark.parametrize(("f", "link"), list(itertools.product((14, 15, 16), (32, 64, 128))))
def test_numbers_follow_each_other_without_gaps(f, link):
    config, width = CoreConfig(f=f, link=link), f + 2
    re, im = np.random.default_rng(f).integers(-1 << (f - 2), 1 << (f - 2), (2, 4, 4))
    x = re + re.T + 1j * (im - im.T)
    numbers = []
    for row, column in itertools.combinations_with_replacement(range(4), 2):
        numbers += [int(x[row, column].real), int(x[row, column].imag)][: 1 + (row < column)]
    bits = sum(number % (1 << width) << width * k for k, number in enumerate(numbers))
    expected = bits.to_bytes(-(-16 * width // link) * link // 8, "little")

    sent = []

    def echo(requests):
        [request] = requests
        sent.append(request.records.tobytes())
        return [(None, request.records[:, : request.result_size])]

    rows, columns = [0, 2, 0, 1, 0, 1], [1, 3, 2, 3, 3, 2]
    triangle = np.append(x.diagonal().real, x[rows, columns].view(float)).astype(int)
    spectra = SpectraClient(echo, config).solve_triangles(triangle[None])
    assert sent == [pack_records(np.array([numbers]), config).tobytes()] == [expected]
    assert [*spectra.values[0], *spectra.entropy] == [number / 2**f for number in numbers[:5]]


@pytest.mark.parametrize(("f", "link"), list(itertools.product((14, 15, 16), (32, 64, 128))))
def test_compiled_packing_has_the_bits_of_the_golden_model(f, link):
    config, rng = CoreConfig(f=f, link=link), np.random.default_rng(f)
    for count in range(1, 17):
        numbers = rng.integers(config.q.min, config.q.max, (20, count))
        numbers[:3] = [[config.q.min], [-1], [config.q.max]]
        records = pack_records(numbers, config)
        assert np.array_equal(tuned.pack_records(np.hsplit(numbers, [3, 4]), config), records)
        assert np.array_equal(tuned.unpack_records(records, count, config), numbers)
