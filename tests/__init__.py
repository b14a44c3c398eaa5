"""The tests. Without this file, the package `tests` that PYNQ installs would hide them."""
