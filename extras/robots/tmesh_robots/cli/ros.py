"""`tmesh ros`: the bridge between a running node and ROS 2."""

from pathlib import Path
from typing import Annotated

import typer

from tmesh.cli.option_groups import group_options
from tmesh.cli.options import print_file_notes
from tmesh.cli.sighting_options import SensorFields, parse_sensor, parse_vector
from tmesh.support.errors import InvalidInput
from tmesh.support.text import start_logging
from tmesh_robots.cli.trail_options import (
    AnchorsPath,
    Antenna,
    DriftFields,
    MessagePaths,
    RangeFields,
    parse_drift,
)

_HEADINGS = {
    "Robots and sensors": "sensor drift step anchors landmark flat antenna",
    "Inputs": "odometry ranges radios range-fields msg peer agent-frame body-frame max-age",
    "Results": "hertz namespace world-frame lead allow-unbacked",
    "ROS 2": "domain network use-sim-time remap",
}


@group_options(_HEADINGS)
def ros(
    folder: Annotated[Path, typer.Argument(help="The folder of a running node.")],
    resources: Annotated[
        list[str],
        typer.Argument(
            help="RESOURCE=KIND, where KIND is trail, map, choice, point, direction, attitude or "
            "frames."
        ),
    ],
    namespace: Annotated[str, typer.Option(help="Prefix of topics and new TF frames.")] = "/tmesh",
    world_frame: Annotated[str, typer.Option(help="The frame that all robots share.")] = "map",
    agent_frame: Annotated[
        str, typer.Option(help="The frame of each robot's odometry, with {} for its agent number.")
    ] = "robot{}/odom",
    tolerance: Annotated[
        float,
        typer.Option(
            help="Angle in degrees beyond which a direction, attitude or link is an outlier. Use "
            "about four times the rms measurement error."
        ),
    ] = 8.0,
    max_age: Annotated[float, typer.Option(help="Seconds until received evidence expires.")] = 2.0,
    allow_unbacked: Annotated[
        bool,
        typer.Option(
            "--allow-unbacked",
            help="Also publish results that liars could have set, such as a sparse swarm's map.",
        ),
    ] = False,
    domain: Annotated[
        int | None,
        typer.Option(min=0, max=232, help="The ROS 2 domain. Default: ROS_DOMAIN_ID, or else 0."),
    ] = None,
    network: Annotated[
        bool,
        typer.Option(
            "--network",
            help="Also discover ROS 2 nodes on other machines, as configured in CYCLONEDDS_URI.",
        ),
    ] = False,
    use_sim_time: Annotated[
        bool, typer.Option("--use-sim-time", help="Take the time from the topic /clock.")
    ] = False,
    hertz: Annotated[
        float | None,
        typer.Option(
            help="The ticks in a second, the same on all robots. Default: 10 for a map, and 2 for "
            "trails."
        ),
    ] = None,
    body_frame: Annotated[
        str, typer.Option(help="For a map or trails: the frame of each robot's body.")
    ] = "robot{}/base_link",
    sensor: SensorFields = None,
    landmark: Annotated[
        list[str] | None,
        typer.Option(
            metavar="NAME=X,Y,Z",
            help="For a map or trails: a landmark's surveyed place in the world frame. Give three "
            "or more.",
        ),
    ] = None,
    lead: Annotated[
        float,
        typer.Option(
            metavar="SECONDS",
            help="For a map or trails: how far transforms are dated ahead. With 0, each has the "
            "time of its evidence.",
        ),
    ] = 0.3,
    remap: Annotated[
        list[str] | None,
        typer.Option(metavar="FROM:=TO", help="Rename a topic, as in /tf:=/robot0/tf."),
    ] = None,
    odometry: Annotated[
        str | None,
        typer.Option(
            metavar="TOPIC",
            help="For trails: a topic of Odometry or stamped poses, with {} for the agent number. "
            "Default: the odometry is in TF.",
        ),
    ] = None,
    ranges: Annotated[
        list[str] | None,
        typer.Option(
            metavar="TOPIC",
            help="For trails: topics of Range or of a custom message. One {} stands for the peer, "
            "and two for both ends. Without any, a field or the frame_id is the peer.",
        ),
    ] = None,
    radios: Annotated[
        list[str] | None,
        typer.Option(
            metavar="RADIO=AGENT",
            help="For trails: the agent that carries each radio, such as 7=0,2=1. Other radios are "
            "fixed.",
        ),
    ] = None,
    range_fields: RangeFields = None,
    msg: MessagePaths = None,
    peer: Annotated[
        list[int] | None,
        typer.Option(
            min=0,
            metavar="AGENT",
            help="For trails: an agent that ranges to this robot and alone gets the ranges.",
        ),
    ] = None,
    drift: DriftFields = None,
    anchors: AnchorsPath = None,
    flat: Annotated[
        bool, typer.Option("--flat", help="For trails: all robots and radios lie in one plane.")
    ] = False,
    antenna: Antenna = None,
    step: Annotated[
        float,
        typer.Option(metavar="SECONDS", help="For trails: the time between two keyframes."),
    ] = 1.0,
    alert_limit: Annotated[
        float | None,
        typer.Option(
            metavar="METRES",
            help="For trails: publish a pose only if its horizontal and vertical protection levels "
            "are at most this. Default: no limit.",
        ),
    ] = None,
) -> None:
    """Feed a running node from ROS 2 topics, and publish its results and TF, until Ctrl-C."""
    import contextlib
    import logging
    import os
    import signal

    from tmesh.formats.options import parse_pairs
    from tmesh.fusion import Sensor
    from tmesh.node.client import Client
    from tmesh.node.service import list_stop_signals
    from tmesh.support.extras import require_package
    from tmesh_robots.poses.logs.anchors import read_anchors
    from tmesh_robots.poses.ros.settings import (
        BridgeSettings,
        parse_domain,
        parse_kinds,
        parse_remaps,
    )
    from tmesh_robots.poses.topics.ranges import RangeRules

    kinds = parse_kinds(resources)
    if hertz is None:
        hertz = 2.0 if "trail" in kinds.values() else 10.0
    if domain is None:
        domain = parse_domain(os.environ.get("ROS_DOMAIN_ID", ""))
    surveyed, notes = read_anchors(anchors) if anchors else ({}, [])
    if flat and any(z for _, _, z in surveyed.values()):
        notes.append("with --flat, the robots drive at z = 0; --antenna raises their radios")
    settings = BridgeSettings(
        kinds,
        namespace,
        world_frame,
        agent_frame,
        tolerance,
        max_age,
        allow_unbacked,
        use_sim_time,
        hertz,
        body_frame,
        parse_sensor(sensor) or Sensor(),
        _parse_landmarks(landmark or []),
        lead=lead,
        remaps=parse_remaps(remap or []),
        odometry=odometry,
        ranges=RangeRules(
            tuple(topic for word in ranges or () for topic in word.split(",")),
            parse_pairs("--range-fields", range_fields),
            parse_pairs("--radios", radios),
        ),
        peers=peer or (),
        drift=parse_drift(drift),
        flat=flat,
        antenna=parse_vector("--antenna", antenna),
        step=step,
        anchors=surveyed,
        msg=msg or (),
        alert_limit=alert_limit,
    )
    print_file_notes(notes)
    require_package("cyclonedds", "ros", "the bridge to ROS 2")
    from tmesh_robots.poses.ros.bridge import Bridge
    from tmesh_robots.poses.ros.dds import Participant

    client = Client(folder)
    agent = client.status()["agent"]  # without a node, this fails before DDS starts
    start_logging()
    reach = "the network" if network else "loopback (see --network)"
    logging.getLogger("tmesh.ros").info("agent %s joins domain %d on %s", agent, domain, reach)
    is_stopped = False

    def stop(*_: object) -> None:
        """End a blocking call. Python drops an exception in a finaliser, so also end the loop."""
        nonlocal is_stopped
        is_stopped = True
        raise KeyboardInterrupt

    for number in list_stop_signals():
        signal.signal(number, stop)
    with contextlib.suppress(KeyboardInterrupt):
        dds = Participant(domain, network=network, remaps=settings.remaps)
        Bridge(client, settings, dds).run_until(lambda: is_stopped)


def _parse_landmarks(words: list[str]) -> dict[str, list[float]]:
    landmarks = {}
    for word in words:
        name, _, place = word.rpartition("=")
        if not name or name in landmarks:
            raise InvalidInput(f"--landmark takes NAME=X,Y,Z once for each name, not {word!r}")
        landmarks[name] = parse_vector("--landmark", place) or []
    return landmarks
