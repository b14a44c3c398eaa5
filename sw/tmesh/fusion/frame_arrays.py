"""`tmesh.find_frames`: the protocol on density matrices, from arrays to arrays."""

import contextlib
import dataclasses
from typing import TYPE_CHECKING

import numpy as np
import numpy.typing as npt

from tmesh.core.numeric import BoolArray, FloatArray, IntArray
from tmesh.fusion import rays
from tmesh.fusion.counting import CountingCore
from tmesh.fusion.density.protocol import run_protocol
from tmesh.fusion.density.refinement.multigrid import fit_weighted
from tmesh.fusion.frame_mesh import convert_tolerance, relate_frames
from tmesh.fusion.frame_rows import OUTSIDE, check_rows, merge_rows
from tmesh.fusion.frames import ENGINE
from tmesh.fusion.kinds import check_device

if TYPE_CHECKING:
    from scipy.spatial.transform import Rotation

    from tmesh.core.devices import TensorCore


@dataclasses.dataclass(frozen=True, eq=False)
class FoundFrames:
    """The result of `find_frames`, for n agents and m links."""

    #: n rotations, from the common frame into each agent's. The lowest agent with a frame defines
    #: the common one. An agent without a frame holds the identity.
    frames: "Rotation"
    granted: BoolArray  #: (n,): the agents that have a frame
    #: (m,): the links that were not pruned. Those outside the largest part are never checked.
    kept: BoolArray
    #: (n,): why an agent has no frame, such as ``"disputed"``; ``""`` if it has one.
    reasons: npt.NDArray[np.str_]
    ambiguous: bool  #: whether grossly different frames may explain the links as well
    settled: bool  #: whether the frames had stopped moving when the refinement ended
    operations: dict[str, int]  #: the commands that passed through each block of the core
    host_operations: dict[str, int]  #: those among them that the device left to the host

    @property
    def backed(self) -> bool:
        """Whether there are frames, and they have settled and are not ambiguous."""
        return self.settled and not self.ambiguous and bool(self.granted.any())


def find_frames(
    pairs: "npt.ArrayLike",
    rotations: "Rotation | npt.ArrayLike",
    weights: "npt.ArrayLike | None" = None,
    tolerance_degrees: float = rays.DEFAULT_TOLERANCE_DEGREES,
    device: "TensorCore | str | None" = None,
) -> FoundFrames:
    """Find each agent's frame from rotations between pairs of agents, of which some are false.

    Only the largest connected part of the mesh gets frames. The bits may change between releases.

    Parameters
    ----------
    pairs
        (m, 2): the agents i and j of each link, numbered from 0. Pairs may come in any order
        and direction. Repeats of a pair vote, and those that agree count as one link.
    rotations
        A SciPy `Rotation` of length m, or matrices (m, 3, 3): each link's qᵢⱼ, with Rᵢ = qᵢⱼ Rⱼ.
    weights
        (m,): inverse variances in any unit; 0 leaves a link out. Unequal weights add a last fit of
        the kept links by weighted least squares. They do not decide which links are kept.
    tolerance_degrees
        The angle by which a true link may miss; about four times its root mean square error.
    device
        An open device, which stays open, or the name of one; ``model`` by default.

    Returns
    -------
    FoundFrames
        The `frames`, the agents that are `granted` one, the links that are `kept`, and whether
        the whole is `backed`.

    Raises
    ------
    InvalidInput
        For a bad argument. The message names the first bad row.
    NotSupported
        If the device lacks a block that frames need.

    Examples
    --------
    >>> from scipy.spatial.transform import Rotation
    >>> turns = Rotation.from_euler("z", [[-10], [-20], [-30]], degrees=True)
    >>> found = find_frames([[0, 1], [1, 2], [0, 2]], turns)
    >>> np.degrees(found.frames.magnitude()).round().tolist()
    [0.0, 10.0, 30.0]
    """
    from tmesh.core.devices import TensorCore, is_board, open_device

    tolerance = int.from_bytes(rays.encode_tolerance(rays.check_tolerance(tolerance_degrees)))
    rows = check_rows(pairs, rotations, weights)
    with contextlib.ExitStack() as stack:
        if not isinstance(device, TensorCore):
            name = "model" if device is None else device
            device = stack.enter_context(open_device(name, None if is_board(name) else ENGINE))
        check_device("frames", device)
        return _solve_rows(*rows, tolerance, CountingCore(device))


def _solve_rows(
    ends: IntArray, rotations: FloatArray, weights: FloatArray, tolerance: int, core: CountingCore
) -> FoundFrames:
    from scipy.spatial.transform import Rotation

    agents, links, sums, places = merge_rows(ends, rotations, weights, convert_tolerance(tolerance))
    authors, faults = np.ones((2, len(links)), np.bool_), (links.agents - 1) // 3
    _, selection, collapse, is_ambiguous = run_protocol(links, authors, faults, tolerance, core)
    frames, kept, is_settled = (
        selection.winner.frames,
        selection.winner.kept,
        selection.winner.is_settled,
    )
    if weights[weights > 0].min() < 1:
        used = kept & collapse.granted[links.ends].all(axis=0)
        frames, has_rested = fit_weighted(links.select(used), sums[used], frames, core)
        is_settled &= has_rested

    is_linked = np.bincount(ends.compress(weights > 0, 1).ravel(), minlength=ends.max() + 1) > 0
    reasons = np.where(is_linked, "disconnected", "unlinked")
    reasons[agents] = collapse.name_reasons()
    order = np.argsort(agents)
    framed, quaternions = order[collapse.granted[order]], np.eye(1, 4).repeat(len(reasons), axis=0)
    quaternions[agents[framed]] = relate_frames(links, kept, frames[:, framed]).T
    return FoundFrames(
        frames=Rotation.from_quat(quaternions, scalar_first=True),
        granted=reasons == "",
        kept=np.where(places < 0, (places == OUTSIDE) & (weights > 0), kept[places.clip(0)]),
        reasons=reasons,
        ambiguous=is_ambiguous or collapse.is_fragmented(kept),
        settled=is_settled,
        operations=core.operations,
        host_operations=core.host_operations,
    )
