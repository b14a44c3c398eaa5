"""Sphinx: how the pages become a site (`make docs`)."""

from importlib import metadata

# Sphinx reads every name of this module as a setting: an imported function `version` would be one.
project, author = "T-MESH", "The T-MESH authors"
version = release = metadata.version("tmesh")
extensions = [
    "myst_parser",
    "sphinx.ext.autodoc",
    "sphinx.ext.autosummary",
    "sphinx.ext.napoleon",
]
exclude_patterns = ["*.py"]
html_theme = "furo"
html_title = "T-MESH"

myst_heading_anchors = 4
default_role = "code"  # docstrings write names as Markdown does
autosummary_generate = False  # it only tabulates the members of `TensorEngine`
autodoc_member_order = "bysource"
autodoc_typehints = "none"  # signatures have shapes in the text
suppress_warnings = ["myst.header"]
