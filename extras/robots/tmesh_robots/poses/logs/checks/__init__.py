"""Checks a reader's guesses against the whole log. `reconcile` shows all steps.

Most checks ask whether another reading would fit far better. `windows` cuts the log into short
pieces, `fitting` measures how well they fit, and `misreadings` tries other units, axes and ids.
`shared_frame` does so for anchors and positions. `motion` judges the odometry by itself, and
`repeats` finds readings that a logger only repeated.
"""
