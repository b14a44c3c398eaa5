"""The kind *trail*: each robot's pose, from odometry with ranges or sightings.

Start reading at `pipeline`. docs/method.md explains the method. Each of these packages imports
only those above it:

- `messages`: reports, maps and checkpoints, with their bytes
- `frontend`: the recorder `Trail`, which reduces samples to keyframes
- `graph`: from reports to a factor graph
- `solver`: RELAX, and the robust cost
- `integrity`: outliers, covariances, protection levels, and each reason to withhold a pose
- `acquisition`: a map from nothing
- `tracking`: the ensemble filter, and the bank of subfilters
"""
