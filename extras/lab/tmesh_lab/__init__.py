"""The project's own measurements and baselines. `tmesh measure` loads them."""
