"""The collapse of frames in arithmetic 1 and 2, which starts in `alignment`.

Maps and frames in arithmetic 3 use `tmesh.fusion.sheaf.search` instead. This package lies outside
`tmesh.legacy` because arithmetic 1 is the default for frames.
"""
