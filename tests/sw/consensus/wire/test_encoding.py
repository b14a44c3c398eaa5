"""The checks of fields, and bitmasks of agents."""

import random

import numpy as np
import pytest
from cbor2 import CBORTag, dumps

from tmesh.consensus.wire.bitmasks import bitmap, bits, packed, unpacked
from tmesh.consensus.wire.encoding import (
    array,
    check_version,
    decoded_once,
    loaded,
    number,
    octets,
    shown,
)
from tmesh.support.errors import InvalidInput, UnknownVersion


def complain(check, *arguments, **options):
    with pytest.raises(InvalidInput) as refusal:
        check(*arguments, **options)
    return str(refusal.value)


@pytest.mark.parametrize("kind", [int, np.int64])
def test_a_number_includes_its_lower_bound_and_excludes_its_upper_one(kind):
    accepted = [number("n", kind(value), 2, 5) for value in (2, 4)]
    assert (accepted, set(map(type, accepted))) == ([2, 4], {int})
    for value in (1, 5):
        assert complain(number, "n", kind(value), 2, 5).endswith("is no number from 2 to 4")
    assert number("n", kind(0)) == 0
    assert complain(number, "n", kind(1 << 32)).endswith("from 0 to 2³² − 1")


def test_bytes_have_an_exact_or_a_largest_size():
    assert octets("f", b"abc", 3) == octets("f", b"abc", most=3) == octets("f", b"abc") == b"abc"
    assert complain(octets, "f", b"abc", 2) == "f: not 2 bytes"
    assert complain(octets, "f", b"abc", most=2) == "f: 3 bytes are more than 2"
    assert complain(octets, "f", "abc") == "f: not bytes"


def test_an_array_is_a_list_or_tuple_of_its_length():
    assert array("f", (1, 2), 2) == array("f", [1, 2]) == [1, 2]
    assert complain(array, "f", [1], 2) == "f: no array of 2"
    assert complain(array, "f", b"ab") == "f: no array"


def test_cbor_has_a_largest_size_and_no_tags_but_big_integers():
    assert loaded(dumps([1 << 70, -1 << 70]), 23) == [1 << 70, -1 << 70]
    assert complain(loaded, dumps([1, 2]), 2) == "message: 3 bytes are more than 2"
    for tag in (0, 1, 4, 258, 65535):
        assert complain(loaded, dumps(CBORTag(tag, 1)), 9).startswith("no CBOR")


@pytest.mark.parametrize(
    "value",
    [0, 23, 24, 256, 1 << 16, 1 << 32, -300, 1.5, True, None, "x" * 24, bytes(70_000), []],
    ids=lambda value: repr(value)[:12],
)
def test_each_value_of_cbor_counts_as_one_field_whatever_its_length(value):
    nested = [[value, value], {"key": value}]
    assert loaded(dumps(nested), 1 << 20, fields=7) == nested
    assert complain(loaded, dumps(nested), 1 << 20, fields=6).endswith("more than 6 fields")


@pytest.mark.parametrize("data", [b"\x9f\0\0\0\xff", b"\x5f\x41a\x41b\xff", b"\x82\0\x5a\xff\xff"])
def test_endless_and_cut_values_cannot_hide_fields(data):
    assert complain(loaded, data, 99, fields=4).startswith("no CBOR")


@pytest.mark.parametrize(
    ("error", "reason"),
    [
        (ValueError("cut short (at byte 3) (of 4)"), "cut short"),
        (TypeError("first\nsecond"), "first"),
        (ValueError("x" * 99), "x" * 80),
        (RecursionError(), "RecursionError"),
    ],
)
def test_a_decoders_complaint_becomes_one_short_line(monkeypatch, error, reason):
    def fail(*_, **__):
        raise error

    monkeypatch.setattr("cbor2.loads", fail)
    assert complain(loaded, b"", 9) == f"no CBOR: {reason}"


@pytest.mark.parametrize("version", ["3", "999999999"])
def test_a_known_format_of_another_version_is_named(version):
    with pytest.raises(UnknownVersion, match=rf"^long name\b.*version {version}\b"):
        check_version([f"tmesh long name {version}"], "tmesh other 1", "tmesh long name 1")


@pytest.mark.parametrize(
    "fields",
    [["tmesh a 1"], ["tmesh b 2"], ["tmesh a x"], ["tmesh a 1000000000"], [7], [], ("tmesh a 2",)],
)
def test_any_other_tag_is_left_to_the_caller(fields):
    assert check_version(fields, "tmesh a 1") is None


def test_only_the_last_short_inputs_share_their_decoded_object():
    decoded = []
    decode = decoded_once(count=2, size=3)(lambda data: decoded.append(data) or data.upper())
    inputs = [b"abc", b"abc", b"long", b"long", b"b", b"abc", b"c", b"d", b"abc"]
    assert list(map(decode, inputs)) == [data.upper() for data in inputs]
    assert decoded == [b"abc", b"long", b"long", b"b", b"c", b"d", b"abc"]


@pytest.mark.parametrize(
    ("value", "text"),
    [
        ((1 << 64) - 1, "18446744073709551615"),
        (1 << 64, "a huge number"),
        (None, "None"),
        (0.5, "0.5"),
        (b"ab", "b'ab'"),
        ("x" * 99, "'" + "x" * 39),
        ([1], "list"),
    ],
)
def test_an_untrusted_value_is_shown_briefly(value, text):
    assert shown(value) == text


@pytest.mark.parametrize(
    ("mask", "data"), [(0, b""), (1, b"\1"), (255, b"\xff"), (256, b"\0\1"), (0x8001, b"\1\x80")]
)
def test_a_bitmask_is_little_endian_without_trailing_zeros(mask, data):
    assert (packed(mask), unpacked("f", data)) == (data, mask)


def test_a_bitmask_is_bytes_for_at_most_a_million_agents():
    class Field(bytes):
        pass

    for kind in (bytes, Field):
        assert unpacked("f", kind(b"\xff" * (1 << 17))).bit_count() == 1 << 20
    assert complain(unpacked, "f", bytes(131073)) == "f: 131073 bytes are more than 131072"
    assert complain(unpacked, "f", [1]) == "f: not bytes"


def test_the_places_of_a_bitmask_ascend():
    rng = random.Random(0)
    drawn = [sorted(rng.sample(range(300), count)) for count in (2, 3, 40, 300)]
    for places in [[], [0], [7], [8], [299], [0, 7], [0, 8], *drawn]:
        mask = sum(1 << place for place in places)
        assert (list(bits(mask)), bitmap(iter(places[::-1] + places))) == (places, mask)
