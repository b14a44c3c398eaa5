"""The options that maps, trails and logs add to `tmesh fuse`."""

import dataclasses
from collections.abc import Mapping
from pathlib import Path
from typing import TYPE_CHECKING, Annotated, ClassVar

import typer

from tmesh.cli.fuse_extensions import FuseExtension, FuseJob
from tmesh.cli.options import Repeated, split_commas
from tmesh.cli.sighting_options import SensorFields, Up, parse_sensor, parse_vector
from tmesh.support.errors import InvalidInput
from tmesh_robots.cli.trail_options import (
    AnchorsPath,
    Antenna,
    DriftFields,
    MessagePaths,
    RangeFields,
    parse_drift,
)

if TYPE_CHECKING:
    from tmesh.formats import ReadOptions

#: The kinds on which each of these options has an effect.
_KINDS = {
    **dict.fromkeys(("sensor", "frame"), ("map", "trail")),
    **dict.fromkeys(("posed_targets", "up"), ("map",)),
    **dict.fromkeys(("drift", "flat", "antenna", "step"), ("trail",)),
}


@dataclasses.dataclass(frozen=True, kw_only=True)
class PoseOptions(FuseExtension):
    """Reads logs and bags, fuses trails, and writes trajectories and pictures."""

    headings: ClassVar[Mapping[str, str]] = {
        "Robots and sensors": "calibrate sensor drift step anchors flat axes antenna up "
        "posed-targets",
        "Poses": "every frame tum picture",
        "Reading bags and radios": "topics odometry ranges heights sightings radios range-fields "
        "msg agent-frame body-frame",
    }

    calibrate: Annotated[
        bool,
        typer.Option(
            "--calibrate",
            help="For trails: estimate the noise, the scales and the step from the log, print them "
            "as options, and fuse with them.",
        ),
    ] = False
    sensor: SensorFields = None
    drift: DriftFields = None
    step: Annotated[
        float | None,
        typer.Option(
            metavar="SECONDS", help="For trails: the time between two keyframes. Default: 1."
        ),
    ] = None
    anchors: AnchorsPath = None
    flat: Annotated[
        bool | None,
        typer.Option(
            help="For trails: whether all lies in one plane. Default: if nothing has a height, "
            "or if z only jitters and a plane gives more poses.",
            show_default=False,
        ),
    ] = None
    axes: Annotated[
        str | None,
        typer.Option(
            help="For trails: the odometry's axes, whatever its frame is called: enu (z up) or ned "
            "(z down). Default: as its titles or frames say, if the log confirms that."
        ),
    ] = None
    antenna: Antenna = None
    up: Up = None
    posed_targets: Annotated[
        str | None,
        typer.Option(
            metavar="ROLE",
            help="For a map from tables: whether targets that have an orientation and observe "
            "nothing are agents or landmarks. Default: agents if named like the observers.",
        ),
    ] = None
    every: Annotated[
        float | None,
        typer.Option(
            metavar="SECONDS",
            help="Replay a log: fuse instants that lie so far apart. By default, that is 1 for a "
            "bag, and trails are tracked to one result at their end.",
        ),
    ] = None
    frame: Annotated[
        str | None,
        typer.Option(
            metavar="ROBOT",
            help="State a map in this robot's frame, or trails in its odometry frame. Default: the "
            "shared frame; else a map's first placed robot, or for trails the one placed most "
            "often.",
        ),
    ] = None
    tum: Annotated[
        Path | None,
        typer.Option(
            help="Write the fused poses to this file, as a TUM trajectory. For trails or a "
            "replayed map it is a folder, with a file for each agent."
        ),
    ] = None
    picture: Annotated[
        Path | None,
        typer.Option(help="Draw the map, or the paths and a timeline, to this file (.svg, .png)."),
    ] = None
    topics: Annotated[
        Repeated,
        typer.Option(
            metavar="PATTERNS",
            help="Read these topics of a bag, such as '/drone*/imu'. Default: all of the "
            "commonest type.",
        ),
    ] = None
    odometry: Annotated[
        Repeated,
        typer.Option(
            metavar="TOPIC",
            help="For trails from a bag: the topics of Odometry or stamped poses, with {} for the "
            "robot's name. Default: all of Odometry, or else TF.",
        ),
    ] = None
    ranges: Annotated[
        Repeated,
        typer.Option(
            metavar="TOPIC",
            help="For trails from a bag: the topics of ranges, with {} for the peer, or one for "
            "each end. Default: each Range whose frame names a robot.",
        ),
    ] = None
    heights: Annotated[
        Repeated,
        typer.Option(
            metavar="TOPIC",
            help="For trails from a bag: the topics of Range that hold heights, with {} for the "
            "robot. Default: those named height.",
        ),
    ] = None
    sightings: Annotated[
        Repeated,
        typer.Option(
            metavar="PATTERNS",
            help="For trails from a bag: the child frames on /tf that are sighted, such as 'tag*'.",
        ),
    ] = None
    radios: Annotated[
        Repeated,
        typer.Option(
            metavar="RADIO=ROBOT",
            help="For trails: the robot that carries each radio. Others are fixed.",
        ),
    ] = None
    range_fields: RangeFields = None
    msg: MessagePaths = None
    agent_frame: Annotated[
        str | None,
        typer.Option(
            metavar="FRAME",
            help="For trails from a bag: take the odometry from TF below this frame, with {} for "
            "the robot's name.",
        ),
    ] = None
    body_frame: Annotated[
        str | None,
        typer.Option(
            metavar="FRAME", help="For trails from a bag: the frame of each robot's body."
        ),
    ] = None

    def fuse(self, job: FuseJob, refusal: InvalidInput | None) -> None:
        from tmesh_robots.cli.fuse_logs import fuse_files

        outputs = {**job.outputs, "--picture": self.picture, "--tum": self.tum}
        job = job._replace(options=self._extend_options(job.options), outputs=outputs)
        fuse_files(job, self, refusal)

    def list_idle(self, kind: str) -> list[str]:
        """List the given options that have no effect on a kind."""
        given = (name for name in _KINDS if getattr(self, name) is not None)
        return [f"--{name.replace('_', '-')}" for name in given if kind not in _KINDS[name]]

    def _extend_options(self, options: "ReadOptions") -> "ReadOptions":
        from tmesh.formats.options import parse_pairs

        if self.calibrate and options.kind not in (None, "trail"):
            raise InvalidInput("--calibrate is for trails; leave out that option, or --kind")
        return dataclasses.replace(
            options,
            kind="trail" if self.calibrate else options.kind,
            every=self.every,
            sensor=parse_sensor(self.sensor),
            up=parse_vector("--up", self.up),
            posed_targets=self.posed_targets,
            drift=parse_drift(self.drift),
            flat=self.flat,
            axes=self.axes,
            antenna=parse_vector("--antenna", self.antenna),
            step=self.step,
            anchors=self.anchors,
            odometry=split_commas(self.odometry),
            ranges=split_commas(self.ranges),
            heights=split_commas(self.heights),
            range_fields=parse_pairs("--range-fields", self.range_fields),
            msg=self.msg or (),
            radios=parse_pairs("--radios", self.radios),
            sightings=split_commas(self.sightings),
            agent_frame=self.agent_frame,
            body_frame=self.body_frame,
        )
