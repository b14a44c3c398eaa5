"""The summary, picture and page of a run of *rounds*."""
