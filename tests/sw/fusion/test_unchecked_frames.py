"""The signed value of frames is backed only if cycles check them, and it names that cause."""

import itertools

import pytest
from scipy.spatial.transform import Rotation

import tmesh
from tmesh.fusion import Value
from tmesh.fusion.explanation import explain_verdict


def fuse_two_groups(across, size=4, **options):
    """Fuse four agents and `size` more. Each group is complete, and `across` joins them."""
    links = [{} for _ in range(4 + size)]
    inside = [itertools.combinations(group, 2) for group in (range(4), range(4, 4 + size))]
    for i, j in itertools.chain(*inside, across):
        links[i][j] = links[j][i] = Rotation.identity()
    return tmesh.fuse([tmesh.Frames(own) for own in links], **options)


@pytest.mark.parametrize(
    ("across", "size", "is_backed"),
    [([(3, 4)], 4, False), ([(3, 4), (2, 5)], 4, True), ([(3, 4)], 2, True), ([(3, 4)], 3, False)],
    ids=["a half on one link", "two links", "a third on one link", "over a third"],
)
def test_the_value_is_unbacked_if_over_a_third_hang_on_one_link(across, size, is_backed):
    fused = fuse_two_groups(across, size)
    value = Value.decode(fused.verdict.encoded)
    assert len(value.result) == 4 + size
    assert (fused.backed, value.backed, value.unchecked) == (is_backed, is_backed, not is_backed)
    assert not value.ambiguous
    assert is_backed or "cycle" in explain_verdict(value)


def test_the_flag_is_the_last_byte_and_a_value_without_it_decodes_as_before():
    single, checked = fuse_two_groups([(3, 4)]), fuse_two_groups([(3, 4), (2, 5)])
    code, _, *body = checked.verdict.encoded
    assert checked.verdict.encoded == bytes([code, 1, *body])
    assert single.verdict.encoded == bytes([code, 0, *body, 2])
    assert Value.decode(bytes([code, 0, *body, 1])).ambiguous
    for flag in 0, 3:
        with pytest.raises(tmesh.InvalidInput):
            Value.decode(bytes([code, 0, *body, flag]))


def test_a_value_with_too_few_witnesses_is_not_merely_unchecked():
    value = fuse_two_groups([(3, 4)], faults=4).verdict
    assert (value.backed, value.unchecked) == (False, False)
