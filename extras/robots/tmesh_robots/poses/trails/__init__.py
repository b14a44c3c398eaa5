"""The kind *trail*: each robot's pose, from odometry with ranges or sightings.

Start reading at `pipeline`. The robots' method.md has the method. Each of these packages imports
only those above it:

- `messages`: reports, maps and checkpoints, with their bytes
- `frontend`: the recorder `Trail`, which reduces samples to keyframes
- `graph`: from reports to a factor graph
- `solver`: RELAX, and the robust cost
- `integrity`: outliers, covariances, protection levels, and each reason to withhold a pose
- `acquisition`: a map from nothing
- `tracking`: the ensemble filter, and the bank of subfilters

The host's loops are small kernels over tables of records, which Numba compiles. They use only the
operations that IEEE 754 rounds exactly, in a fixed order, so all machines get the same bits. Ticks
from one checkpoint share its unpacked tables, and each stays a pure function of that checkpoint and
the reports.
"""
