"""Keys and signatures: one agent, one key, and no other agent signs for it."""

import hashlib

import numpy as np
import pytest
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey, Ed25519PublicKey

from tests.sw.consensus.wire.edwards import ORDER, P, add_points, decode_point, has_prime_order
from tmesh.consensus.wire import KeySet, Signer
from tmesh.consensus.wire import keys as module
from tmesh.consensus.wire.curve import is_safe

KEYS, SIGNERS = KeySet.simulated(4, 0)
PUBLIC = [signer.public for signer in SIGNERS]

#: The eight points whose order divides 8; then other bytes that lax decoders take for points.
TORSION = [
    "0000000000000000000000000000000000000000000000000000000000000000",
    "0000000000000000000000000000000000000000000000000000000000000080",
    "0100000000000000000000000000000000000000000000000000000000000000",
    "ecffffffffffffffffffffffffffffffffffffffffffffffffffffffffffff7f",
    "26e8958fc2b227b045c3f489f2ef98f0d5dfac05d3c63339b13802886d53fc05",
    "26e8958fc2b227b045c3f489f2ef98f0d5dfac05d3c63339b13802886d53fc85",
    "c7176a703d4dd84fba3c0b760d10670f2a2053fa2c39ccc64ec7fd7792ac037a",
    "c7176a703d4dd84fba3c0b760d10670f2a2053fa2c39ccc64ec7fd7792ac03fa",
]
OTHER_ENCODINGS = [
    "0100000000000000000000000000000000000000000000000000000000000080",
    "ecffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffff",
    "edffffffffffffffffffffffffffffffffffffffffffffffffffffffffffff7f",
    "edffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffff",
    "eeffffffffffffffffffffffffffffffffffffffffffffffffffffffffffff7f",
    "eeffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffff",
    "ffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffff7f",
]


def minus_point_of_order_two(key: bytes) -> bytes:
    """A key plus (0, −1), which is (−x, −y)."""
    number = int.from_bytes(key, "little")
    y, sign = number & ((1 << 255) - 1), number >> 255
    return ((P - y) | (1 - sign) << 255).to_bytes(32, "little")


def test_honest_keys_are_accepted() -> None:
    assert len(KeySet([Signer.simulated(agent, 7).public for agent in range(50)])) == 50
    assert KeySet(PUBLIC)[2] == PUBLIC[2]
    assert is_safe(Signer.generate(0).public)


@pytest.mark.parametrize("key", TORSION)
def test_keys_of_small_order_are_refused(key: str) -> None:
    with pytest.raises(ValueError, match=rf"keys: agent 3: {key} is "):
        KeySet([*PUBLIC[:3], bytes.fromhex(key)])


def test_such_a_key_would_verify_any_message() -> None:
    """So the test above is of something."""
    lax = Ed25519PublicKey.from_public_bytes(bytes.fromhex(TORSION[2]))
    for message in (b"left", b"right"):
        lax.verify(bytes.fromhex(TORSION[2]) + bytes(32), message)


@pytest.mark.parametrize("key", OTHER_ENCODINGS)
def test_other_encodings_of_points_are_refused(key: str) -> None:
    with pytest.raises(ValueError, match=r"keys: agent 0: .* is no safe Ed25519 key"):
        KeySet([bytes.fromhex(key), *PUBLIC])


def test_keys_with_a_part_of_small_order_are_refused() -> None:
    for key in PUBLIC:
        with pytest.raises(ValueError, match=r"agent 0: .* is no safe Ed25519 key"):
            KeySet([minus_point_of_order_two(key)])


def test_one_key_is_one_agent() -> None:
    """Or three signers of a certificate would be one."""
    a, *_, d = PUBLIC
    with pytest.raises(ValueError, match=rf"keys: agent 1: {a.hex()} is the key of agent 0 too"):
        KeySet([a, a, a, d])
    with pytest.raises(ValueError, match=r"agent 2: .* is the key of agent 0 too"):
        KeySet.of([SIGNERS[0], SIGNERS[1], Signer(2, SIGNERS[0].secret)])
    with pytest.raises(ValueError, match="signers: number 0 is of agent 1"):
        KeySet.of(SIGNERS[1:])


@pytest.mark.parametrize("key", [b"short", bytes(33), "k" * 32, bytearray(32), 7, None])
def test_keys_are_32_bytes(key: object) -> None:
    with pytest.raises(ValueError, match="keys: agent 1: not 32 bytes"):
        KeySet([PUBLIC[0], key])  # type: ignore[list-item]
    with pytest.raises(ValueError, match="secret: not 32 bytes"):
        Signer(0, key)  # type: ignore[arg-type]


@pytest.mark.parametrize("author", [-1, True, 1.0, "1", None, 1 << 32])
def test_an_agent_has_a_number(author: object) -> None:
    with pytest.raises(ValueError, match=r"author: .* is no number from 0 to 2³² − 1"):
        Signer(author, bytes(32))  # type: ignore[arg-type]
    assert Signer(np.int64(3), bytes(32)).author == 3  # type: ignore[arg-type]


def test_a_message_has_one_signature_of_a_key() -> None:
    """S below the group's order, R exactly as computed: no other bytes verify."""
    good = SIGNERS[1].sign(b"left")
    r, s = good[:32], int.from_bytes(good[32:], "little")
    assert KEYS.verify(1, b"left", good)
    false = [r + (s + ORDER).to_bytes(32, "little"), r + (ORDER - s).to_bytes(32, "little")]
    false += [bytes.fromhex(one) + bytes(32) for one in TORSION + OTHER_ENCODINGS]
    false += [bytes.fromhex(one) + good[32:] for one in TORSION + OTHER_ENCODINGS]
    false += [minus_point_of_order_two(r) + good[32:], good[:-1], b""]
    assert not any(KEYS.verify(1, b"left", one) for one in false)
    assert not any(KEYS.verify(author, b"left", good) for author in (-1, 0, 2, 4))


def test_a_signature_counts_in_its_own_swarm_only() -> None:
    """One key in two swarms: an event of the one is none of the other, and so no equivocation."""
    here, there = (SIGNERS[0].within(bytes([one]) * 32) for one in (1, 2))
    signature = here.sign(b"message")
    assert KeySet.of([here]).verify(0, b"message", signature)
    for keys in (KeySet.of([there]), KEYS, KeySet(PUBLIC)):
        assert not keys.verify(0, b"message", signature)
    with pytest.raises(ValueError, match="signers: agent 1 is of another swarm"):
        KeySet.of([here, SIGNERS[1]])
    with pytest.raises(ValueError, match="swarm: not 32 bytes"):
        SIGNERS[0].within(b"short")


def test_the_base_point_and_its_negative_decode_to_the_coordinates_of_rfc_8032() -> None:
    x = 15112221349535400772501151409588531511454012693041857206046113283949847762202
    y = 4 * pow(5, -1, P) % P
    for sign, expected in enumerate([x, P - x]):
        point = decode_point((y | sign << 255).to_bytes(32, "little"))
        assert point == (expected, y, 1, expected * y % P)


def test_the_check_of_a_key_agrees_with_plain_arithmetic() -> None:
    rng = np.random.default_rng(2)
    keys = [bytes.fromhex(key) for key in TORSION + OTHER_ENCODINGS]
    keys += [rng.bytes(32) for _ in range(100)]
    ys = *range(19), *range(P - 19, 2**255)
    keys += [(y | sign << 255).to_bytes(32, "little") for y in ys for sign in (0, 1)]
    for key in PUBLIC:
        for small in TORSION:
            x, y, z, _ = add_points(decode_point(key), decode_point(bytes.fromhex(small)))
            x, y = x * pow(z, -1, P) % P, y * pow(z, -1, P) % P
            keys.append((y | (x & 1) << 255).to_bytes(32, "little"))
    assert list(map(is_safe, keys)) == list(map(has_prime_order, keys))


def test_a_simulated_key_depends_on_seed_and_agent_and_a_generated_one_on_nothing() -> None:
    secret = hashlib.sha256(b"tmesh simulated key 7 2").digest()
    assert KeySet.simulated(3, 7)[1][2].secret == secret
    first, second = Signer.generate(5), Signer.generate(5)
    assert (first.author, first.secret == second.secret) == (5, False)


def test_only_hashing_may_skip_the_check_of_the_curve() -> None:
    weak = bytes.fromhex(TORSION[0])
    assert list(KeySet.skip_curve_check([PUBLIC[0], weak])) == [PUBLIC[0], weak]
    with pytest.raises(ValueError, match="is the key of agent 0 too"):
        KeySet.skip_curve_check([weak, weak])


def test_a_key_set_has_a_whole_swarm_id_and_may_be_empty() -> None:
    assert (len(KeySet.of([])), KeySet.of([]).swarm) == (0, bytes(32))
    with pytest.raises(ValueError, match="swarm: not 32 bytes"):
        KeySet(PUBLIC, bytes(31))


@pytest.mark.parametrize(
    ("swarm", "message", "valid"),
    [
        (bytes(32), b"\x85\x6ctmesh vote 1", [0, 1]),
        (bytes(32), b"\x85\x6ctmesh vote 2", [1]),
        (b"\1" * 32, b"\x85\x6ctmesh vote 1", [1]),
    ],
)
def test_only_the_first_releases_messages_may_lack_a_swarm_id(
    swarm: bytes, message: bytes, valid: list[int]
) -> None:
    bare = Ed25519PrivateKey.from_private_bytes(SIGNERS[0].secret).sign(message)
    signed = {0: bare, 1: SIGNERS[1].within(swarm).sign(message), 2: bare}
    assert KEYS.within(swarm).holding(message, signed) == {agent: signed[agent] for agent in valid}


def test_a_verdict_is_remembered_for_its_key_message_and_signature_up_to_a_limit(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    checked, verify = [], module.verify_signature
    monkeypatch.setattr(
        module, "verify_signature", lambda *case: checked.append(case) or verify(*case)
    )
    monkeypatch.setattr(module, "_verdicts", {})
    monkeypatch.setattr(module, "REMEMBERED", 3)
    good = SIGNERS[0].sign(b"a")
    questions = [(0, b"a", good), (1, b"a", good), (0, b"b", good)]
    assert [KEYS.verify(*question) for question in questions * 2] == [True, False, False] * 2
    assert len(checked) == 3
    assert not KEYS.verify(0, b"a", bytes(64))
    assert len(module._verdicts) == 1


def test_a_sum_of_points_is_that_of_the_affine_formula() -> None:
    one, other = (decode_point(key) for key in PUBLIC[:2])
    (x1, y1, _, _), (x2, y2, _, _) = one, other
    term = -121665 * pow(121666, -1, P) * x1 * x2 * y1 * y2
    x, y = (x1 * y2 + x2 * y1) * pow(1 + term, -1, P), (y1 * y2 + x1 * x2) * pow(1 - term, -1, P)
    total = add_points(one, other)
    assert total == tuple(value * total[2] % P for value in (x, y, 1, x * y))
