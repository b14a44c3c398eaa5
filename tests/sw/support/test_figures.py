"""A user's text survives in a picture, or the command warns of the letters that are lost."""

from pathlib import Path

import pytest
from matplotlib import font_manager, get_data_path
from matplotlib.figure import Figure

from tmesh.cli import main
from tmesh.support.figures import render


@pytest.fixture(autouse=True)
def keep_only_the_fonts_of_matplotlib(monkeypatch: pytest.MonkeyPatch) -> None:
    fonts = [font for font in font_manager.fontManager.ttflist if get_data_path() in font.fname]
    monkeypatch.setattr(font_manager.fontManager, "ttflist", fonts)


def draw(label: str, suffix: str) -> tuple[bytes, str]:
    figure = Figure((2, 1))
    figure.subplots().bar([label], [1])
    return render(figure, suffix)


@pytest.mark.slow
def test_a_letter_comes_from_another_font_if_one_has_it() -> None:
    """The default font has no kana, and STIX has only the first of these two."""
    assert draw("Ωж", "png")[1] == ""
    assert draw("のあ", "png")[1] == "あ"
    assert b"STIX" in draw("の", "pdf")[0]


def test_a_map_keeps_its_names_as_svg_and_warns_as_png(tmp_path: Path, capsys) -> None:
    table = tmp_path / "seen.csv"
    example = Path(__file__).parents[3] / "examples/robots/sightings.csv"
    table.write_text(example.read_text().replace("pad", "東門"), encoding="utf-8")
    assert main(["fuse", str(table), "--picture", str(tmp_path / "map.svg")]) == 0
    assert ">東門</text>" in (tmp_path / "map.svg").read_text(encoding="utf-8")
    assert "warning" not in capsys.readouterr().err
    assert main(["fuse", str(table), "--picture", str(tmp_path / "map.png")]) == 0
    assert "no installed font has the letters '東門'" in capsys.readouterr().err
