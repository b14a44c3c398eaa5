"""Sphinx: how the pages become a site (`make docs`)."""

import re
import runpy
from importlib import metadata
from pathlib import Path

from sphinx.application import Sphinx

# Sphinx reads every name of this module as a setting: an imported function `version` would be one.
project, author = "T-MESH", "The T-MESH authors"
version = release = metadata.version("tmesh")
extensions = [
    "myst_parser",
    "sphinx.ext.autodoc",
    "sphinx.ext.napoleon",
]
exclude_patterns = ["*.py"]
html_theme = "furo"
html_title = "T-MESH"

myst_heading_anchors = 4
default_role = "code"  # docstrings write names as Markdown does
autodoc_member_order = "bysource"
autodoc_typehints = "none"  # signatures have shapes in the text
suppress_warnings = ["myst.header"]


def offer_outside_pages(_app: Sphinx, _name: str, source: list[str]) -> None:
    """Turn each link to a page outside the manual, such as SECURITY.md, into a download."""
    source[0] = re.sub(r"\]\((\.\./[\w/-]+\.md)[^)]*\)", r"](path:\1)", source[0])


def add_docstrings(_app: Sphinx, name: str, source: list[str]) -> None:
    """Add the whole docstrings to the page of the API."""
    if name == "api":
        page = runpy.run_path(str(Path(__file__).with_name("api_page.py")))
        source[0] = page["add_directives"](source[0])


def setup(app: Sphinx) -> None:
    """Sphinx calls this function at its start."""
    app.connect("source-read", offer_outside_pages)
    app.connect("source-read", add_docstrings)
