"""The review of the solver's frames against liars.

`least_blame` looks for frames that blame fewer agents. It finds the common residuals of pruned
links as `cracks`, and explains each by minimum `cuts`. `loose_links` drops links that may fit by
chance. All that is a best effort. `paths` then proves which agents f faults cannot turn against
each other.
"""
