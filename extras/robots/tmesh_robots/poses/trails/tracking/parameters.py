"""The parameters of the ensemble filter and of its audits."""

import dataclasses

from tmesh_robots.poses.trails.acquisition.parameters import AcquisitionParams
from tmesh_robots.poses.trails.solver.parameters import Phase

#: RELAX halves the width of an edge that is too long. A narrow one would favour short lies.
_CORRECT = Phase(1, (8.4, 8.4), (9, 3), (30, 30))

#: The bank has no outlier test, so its narrower losses must keep NLOS edges from bending it.
_BANK = Phase(1, (8.4, 8.4), (15, 3), (15, 4))


@dataclasses.dataclass(frozen=True)
class TrackingParams(AcquisitionParams):
    """Adds the parameters of tracking."""

    # Prediction
    creep: float = 0.02  #: of a bias or a scale after one second, as a share of its σ
    max_edge_age: int = 6  #: the checkpoints after which an edge without measurements is forgotten
    max_absence: int = 120  #: likewise for the track of a robot without reports

    # Correction
    tick_sweeps: int = 24  #: S for the correction; fewer triple the levels of a single file
    correct: Phase = _CORRECT
    bank: Phase = _BANK
    #: The correction's losses start at least this many predicted spreads of the median edge wide.
    start_spreads: float = 3.0
    min_prior: float = 0.1  #: the least σ of a prior, as a share of the residuals' median
    max_scale: float = 4.0  #: an odometry is at most this many times too long or too short
    max_vagueness: float = 3.0  #: a robot with this many median spreads moves nobody
    loss_memory: float = 12.0  #: an edge's smoothed loss weighs as much as this many new residuals
    wall_sigmas: float = 2.5  #: a greater step in an edge's ranges may be a wall
    doubt_decay: float = 0.98  #: the share of a robot's doubt that each checkpoint keeps
    surprise_memory: float = 6.0  #: the checkpoints over which a robot's surprise is smoothed
    max_surprise: float = 50.0  #: of one correction

    # The bank's start from a window, which is coarser than the estimate's refinement
    bank_share: float = 0.5  #: of the length of `restart`
    bank_pieces: int = 2  #: the bodies of a trail
    rival_checkpoints: int = 6  #: the rivals of a first map are tried again for this long
    rival_robots: int = 16  #: for at most so many robots, as a try costs tens of ticks
    #: A repeated try needs twins this many limits off for each robot, as its cost grows with them.
    retry_limits: float = 0.16
    #: In a larger swarm, some weak robot keeps a rival, so the tries end once the window is full.
    patient_robots: int = 8
    upright_checkpoints: int = 6  #: the levels cover a refuted mirror image for this long

    # Audit
    audit_period: int = 6  #: the checkpoints between two audits of a lasting doubt
    audit_sigmas: float = 5.0  #: two maps differ if any pose does by this many σ

    def is_audit_due(self, count: int) -> bool:
        """Tell whether an audit may follow checkpoint `count`. Early maps rest on short trails."""
        return count < self.audit_period or (count + 1) % self.audit_period == 0
