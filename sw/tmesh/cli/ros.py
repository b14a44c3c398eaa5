"""`tmesh ros`: the bridge between a running node and ROS 2."""

from pathlib import Path
from typing import Annotated

import typer

from tmesh.cli.sighting_options import SensorFields, parse_sensor, parse_vector
from tmesh.support.errors import InvalidInput
from tmesh.support.text import start_logging


def ros(
    folder: Annotated[Path, typer.Argument(help="The folder of a running node.")],
    resources: Annotated[
        list[str],
        typer.Argument(
            help="RESOURCE=KIND, where KIND is map, choice, point, direction, attitude or frames."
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
        int, typer.Option(min=0, max=232, envvar="ROS_DOMAIN_ID", help="The ROS 2 domain.")
    ] = 0,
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
        float, typer.Option(help="For a map: its ticks in a second, the same on all robots.")
    ] = 10.0,
    body_frame: Annotated[
        str, typer.Option(help="For a map: the frame of each robot's body.")
    ] = "robot{}/base_link",
    sensor: SensorFields = None,
    landmark: Annotated[
        list[str] | None,
        typer.Option(
            metavar="NAME=X,Y,Z",
            help="For a map: a landmark's surveyed place in the world frame. Give three or more.",
        ),
    ] = None,
) -> None:
    """Feed a running node from ROS 2 topics, and publish its results and TF, until Ctrl-C."""
    import contextlib
    import logging
    import signal

    from tmesh.fusion import Sensor
    from tmesh.node.client import Client
    from tmesh.node.ros.settings import BridgeSettings, parse_kinds
    from tmesh.node.service import list_stop_signals
    from tmesh.support.extras import require_package

    settings = BridgeSettings(
        parse_kinds(resources),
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
    )
    require_package("cyclonedds", "ros", "the bridge to ROS 2")
    from tmesh.node.ros.bridge import Bridge
    from tmesh.node.ros.dds import Participant

    client = Client(folder)
    agent = client.status()["agent"]  # without a node, this fails before DDS starts
    start_logging()
    reach = "the network" if network else "loopback (see --network)"
    logging.getLogger("tmesh.ros").info("agent %s joins domain %d on %s", agent, domain, reach)
    for number in list_stop_signals():
        signal.signal(number, signal.default_int_handler)
    with contextlib.suppress(KeyboardInterrupt):
        Bridge(client, settings, Participant(domain, network=network)).run_forever()


def _parse_landmarks(words: list[str]) -> dict[str, list[float]]:
    landmarks = {}
    for word in words:
        name, _, place = word.rpartition("=")
        if not name or name in landmarks:
            raise InvalidInput(f"--landmark takes NAME=X,Y,Z once for each name, not {word!r}")
        landmarks[name] = parse_vector("--landmark", place) or []
    return landmarks
