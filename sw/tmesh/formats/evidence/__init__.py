"""Interprets parsed tables as the evidence of any kind but trails.

`questions` reads the tables of `parsed_files`, and `g2o` makes one from a pose graph. `layouts`
gives the columns their roles. `choices`, `measurements` or `links` turns the rows into evidence.
`sighting_columns` recognises a map for `poses`. `beliefs` reads a scenario's probabilities.
"""
