"""The project's own measurements and baselines. `tmesh measure` and `tmesh check` load them."""

import tmesh  # noqa: F401 (it serves the old names of this package, too)
