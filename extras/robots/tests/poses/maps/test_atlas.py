"""The bytes of a map's value, as poses/FORMATS.md specifies them."""

import pytest

from tmesh import InvalidInput
from tmesh.fusion import Value

PLACE, ORIGIN = "0000002710 ffffffb1e0 0000000005", "00" * 15


def test_a_value_has_the_specified_bytes():
    agents = f"02  00 {PLACE} 00 01 7fff 0000 0000 7fff  ffff03 {ORIGIN} 8101 00"
    encoded = bytes.fromhex(f"80 00  01 01 00  {agents}  01 03706164 {PLACE} 02  02 00 ffff03")
    verdict = Value.decode(encoded)
    value = verdict.result
    assert (verdict.encoded, verdict.contested, verdict.ambiguous) == (encoded, True, False)
    assert (list(value.poses), value.suspects, value.anchored) == ([0], (0, 65535), True)
    assert value.support == {0: 0, 65535: 129, "pad": 2}
    assert value.landmarks["pad"].tolist() == value.positions[0].tolist() == [1, -2, 0.0005]
    assert value.poses[0].apply([1, 0, 0]) == pytest.approx([1, -1, 0.0005])


@pytest.mark.parametrize(
    ("body", "reason"),
    [
        ("00 00 02", "ambiguous must be from 0 to 1"),
        ("000000 01 808004", "next agent must be from 0 to 65535"),
        (f"000000 02 05 {ORIGIN} 00 00 05", "next agent must be from 6 to"),
        ("000000 00 8108", "number of landmarks must be from 0 to 1024"),
        (f"000000 00 02 0161 {ORIGIN} 00 0161 {ORIGIN} 00 00", "landmarks must ascend"),
        ("000000 00 00 01 808004", "a suspect must be from 0 to 65535"),
        ("000000 00 00 02 01 01", "suspects must ascend"),
    ],
)
def test_a_value_beyond_a_limit_is_refused(body, reason):
    with pytest.raises(InvalidInput, match=reason):
        Value.decode(bytes.fromhex(f"80 00 {body}"))
