"""`tmesh ros`: the bridge between a running node and ROS 2."""

from pathlib import Path
from typing import Annotated

import typer

from tmesh.support.text import start_logging


def ros(
    folder: Annotated[Path, typer.Argument(help="The folder of a running node.")],
    resources: Annotated[
        list[str],
        typer.Argument(
            help="RESOURCE=KIND, where KIND is choice, point, direction, attitude or frames."
        ),
    ],
    namespace: Annotated[str, typer.Option(help="Prefix of topics and new TF frames.")] = "/tmesh",
    world_frame: Annotated[str, typer.Option(help="The frame that all robots share.")] = "map",
    agent_frame: Annotated[
        str, typer.Option(help="Each robot's frame, with {} for its agent number.")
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
            help="Also publish results for which too few robots gave evidence to outweigh liars.",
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
) -> None:
    """Feed a running node from ROS 2 topics, and publish its results and TF, until Ctrl-C."""
    import contextlib
    import logging
    import signal

    from tmesh.node.client import Client
    from tmesh.node.ros.settings import BridgeSettings, parse_kinds
    from tmesh.node.service import list_stop_signals
    from tmesh.support.extras import require_package

    kinds = parse_kinds(resources)
    settings = BridgeSettings(
        kinds, namespace, world_frame, agent_frame, tolerance, max_age, allow_unbacked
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
