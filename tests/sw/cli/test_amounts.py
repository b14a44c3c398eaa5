"""An amount on the command line is never guessed."""

import subprocess
import sys

import pytest

from tmesh import InvalidInput
from tmesh.cli.amounts import parse_amount


@pytest.mark.parametrize("text", ["30", "030", "+30", " 30\n", "3_0", "30.0", "30.00", "30.0000"])
def test_the_released_spellings_keep_their_meaning(text):
    assert parse_amount(text) == 30


@pytest.mark.parametrize("text", ["1.000", " 1.000\n", "+1.000", "1_0.000", "2.500", "1.000.000"])
def test_three_digits_after_a_dot_are_refused(text):
    with pytest.raises(InvalidInput, match="could mark thousands or a fraction"):
        parse_amount(text)


@pytest.mark.parametrize(
    "text", ["-5", "0", "", "1.5", "1,000", "1 000", "1e3", "0x10", "٣", "\udcff", "9" * 5000]
)
def test_any_other_text_gets_a_short_error(text):
    with pytest.raises(InvalidInput, match=r"^amount must be a positive whole number, not .{,30}$"):
        parse_amount(text)


def test_ordinary_digits_load_nothing_heavy():
    program = (
        "import sys; from tmesh.cli.amounts import parse_amount; parse_amount('30'); "
        "assert not {'numpy', 'pydantic'} & sys.modules.keys()"
    )
    subprocess.run([sys.executable, "-c", program], check=True)
