"""The page of a run, in a real browser."""

import html
import json
import re
import shutil
from collections.abc import Iterator
from pathlib import Path

import pytest
from playwright.sync_api import Page, expect, sync_playwright

import tmesh
from tests.waiting import PATIENCE
from tmesh_legacy.rounds.report import page

SCENARIO = tmesh.Scenario.default().varied(device="model")

#: The folder for pictures of the page, and for its size and time to load.
BUILD = Path(__file__).parents[6] / "build"

#: Counts the visible groups of links.
LINKS = (
    "[...document.querySelectorAll('#swarm .js-line')].filter(a => +a.style.strokeOpacity).length"
)

expect.set_options(timeout=1000 * PATIENCE)  # in milliseconds


@pytest.fixture(scope="module")
def file(tmp_path_factory: pytest.TempPathFactory) -> Path:
    path = tmp_path_factory.mktemp("page") / "run.html"
    page.save(tmesh.run(SCENARIO), SCENARIO, path)
    return path


def test_a_page_has_everything_in_one_file(file: Path) -> None:
    text = file.read_text(encoding="utf-8")
    assert file.stat().st_size < 6_000_000
    assert not re.search(r"""<(?:script|link|img)\b[^>]*=["']http""", text)
    for part in (
        "<td>Byzantine agents</td>",
        "<td>stubborn</td>",
        "excluded: it claims",
    ):
        assert part in text


def test_its_scenario_runs_again(file: Path, tmp_path: Path) -> None:
    shown = re.search("<pre>(.*?)</pre>", file.read_text(encoding="utf-8"), re.DOTALL)
    assert shown is not None
    again = tmp_path / "again.toml"
    again.write_text(html.unescape(shown[1]), encoding="utf-8")
    assert tmesh.Scenario.load(again) == SCENARIO


@pytest.fixture
def tab() -> Iterator[Page]:
    """A tab of Chromium without a network. Any message of the page's scripts fails the test."""
    chromium = shutil.which("chromium")
    if chromium is None:
        pytest.skip("chromium is missing")
    with sync_playwright() as driver, driver.chromium.launch(executable_path=chromium) as browser:
        opened, messages = browser.new_page(offline=True), list[object]()
        opened.set_default_timeout(1000 * PATIENCE)
        opened.on("console", lambda message: messages.append(message))
        opened.on("pageerror", lambda error: messages.append(error))
        yield opened
    assert not messages


def test_mouse_and_keyboard_move_the_time(file: Path, tab: Page) -> None:
    tab.clock.install(time=0)
    tab.goto(file.as_uri())
    now, links = tab.locator("#now"), tab.wait_for_function(LINKS).json_value()
    tab.clock.pause_at(3600)  # so that a busy machine plays the same frames
    tab.click("#play")
    tab.clock.run_for(400)
    tab.keyboard.press("Space")
    tab.clock.run_for(400)
    expect(tab.locator("#time")).to_have_value("3")
    tab.clock.resume()
    for key in ("Tab", "Home", *["ArrowRight"] * 4):  # to a time within the partition
        tab.keyboard.press(key)
    tab.wait_for_function(f"{LINKS} < {links}")
    tab.keyboard.press("End")
    tab.wait_for_function(f"{LINKS} === {links}")
    expect(tab.locator("#bloch .point")).to_have_count(1)  # all opinions are at one pole
    end = float(now.inner_text())
    tab.click("#time")
    assert float(now.inner_text()) == pytest.approx(end / 2, rel=0.2)


def test_mouse_and_keyboard_reach_any_statement(file: Path, tab: Page) -> None:
    tab.goto(file.as_uri())
    verdict, agent = tab.locator("#verdict"), tab.locator("#agent")
    expect(verdict).to_contain_text("is a lie")
    cited = tab.locator("#audit .textpoint").nth(1).text_content()
    assert cited not in (None, agent.input_value())
    tab.locator("#audit .point").nth(1).click(force=True, delay=100)
    expect(agent).to_have_value(str(cited))
    agent.press("End")
    expect(agent).to_have_value("63")
    tab.keyboard.press("Tab")
    for key, text in (("Home", "cites nothing"), ("End", "has the stated bits")):
        tab.keyboard.press(key)
        expect(verdict).to_contain_text(text)
    tab.keyboard.press("Tab")
    tab.keyboard.press("Enter")
    expect(verdict).to_contain_text("is a lie")


@pytest.mark.parametrize(
    ("name", "width", "dark"), [("page-phone", 390, True), ("page", 1440, False)]
)
def test_the_page_fits_the_screen(file: Path, tab: Page, name: str, width: int, dark: bool) -> None:
    """The test also takes the pictures for the tutorial."""
    tab.set_viewport_size({"width": width, "height": 900})
    tab.goto(file.as_uri())
    assert tab.evaluate("document.documentElement.scrollWidth") == width
    for night in (not dark, dark):
        tab.emulate_media(color_scheme="dark" if night else "light")
        expect(tab.locator("h1")).to_have_css(
            "color", "rgb(255, 255, 255)" if night else "rgb(0, 0, 0)"
        )
    height = tab.get_by_role("heading", name="Result").evaluate("one => one.offsetTop")
    part = {"x": 0, "y": 0, "width": width, "height": height}
    tab.screenshot(path=BUILD / f"{name}.png", full_page=True, clip=part)
    seconds = tab.evaluate("performance.getEntriesByType('navigation')[0].duration / 1000")
    figures = {"bytes": file.stat().st_size, "seconds_to_load": seconds}
    (BUILD / f"{name}.json").write_text(json.dumps(figures), encoding="utf-8")
