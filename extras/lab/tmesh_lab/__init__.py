"""The project's own measurements and baselines. `tmesh measure` and `tmesh check` load them."""
