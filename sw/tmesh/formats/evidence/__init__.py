"""Interprets parsed tables as the evidence of any kind but trails.

`questions` reads the tables of `parsed_files`, and `g2o` makes one from a pose graph. `layouts`
gives the columns their roles. `choices`, `measurements` or `links` turns the rows into evidence.
For a map, `sighting_columns` and `sightings` do so. `beliefs` reads a scenario's probabilities.
"""
