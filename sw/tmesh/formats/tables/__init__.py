"""Parses a file's text into a `table` of cells, whatever the cells mean.

`delimited` and `optional_header` make the table. For them, `records` splits JSON, `missing_header`
supplies titles, and `comments` and `odd_rows` leave out lines. `numbers`, `ids` and `times` read
cells, and `flags` finds invalid rows. `quantities`, `exports` and `units` know robots' titles.
"""
