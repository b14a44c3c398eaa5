"""`tmesh measure arena`: a swarm against every kind of Byzantine agent."""

import contextlib
import dataclasses
import tomllib
from pathlib import Path
from typing import Annotated, Any

import typer

from tmesh.cli.entry import Interrupted
from tmesh.cli.options import JsonPath, Seed, print_warning, warn_of_unused_settings, write_json
from tmesh.cli.outputs import check_files
from tmesh.support.errors import InvalidInput
from tmesh_legacy.first_release import flags


def arena(
    scenario: Annotated[
        Path | None, typer.Argument(help="Scenario file to vary; default: the shipped one.")
    ] = None,
    agents: Annotated[int | None, typer.Option(min=2, help="Number of agents.")] = None,
    topology: Annotated[
        str | None, typer.Option(help="Kind of mesh, such as geometric or ring.")
    ] = None,
    hops: Annotated[
        int,
        typer.Option(
            min=1, help="Range of an agent, in steps along a ring, torus or grid. Needs --topology."
        ),
    ] = 1,
    majority: Annotated[
        list[float] | None,
        typer.Option(help="Share of agents, from 0 to 1, that prefer outcome 0; may be repeated."),
    ] = None,
    faulty: Annotated[
        list[int] | None,
        typer.Option(
            help="Number of Byzantine agents; may be repeated. Default: 0, and a tenth of the "
            "swarm."
        ),
    ] = None,
    adversary: Annotated[
        list[str] | None,
        typer.Option(help="Kinds of Byzantine agents; may be repeated. Default: all."),
    ] = None,
    rule: Annotated[
        list[str] | None, typer.Option(help="Set a protocol rule, such as k=20; may be repeated.")
    ] = None,
    events: Annotated[
        list[str] | None,
        typer.Option(
            help="Also simulate every message on this channel, such as wifi; may be repeated."
        ),
    ] = None,
    seeds: Annotated[int, typer.Option(min=1, help="Runs for each combination of settings.")] = 10,
    seed: Seed = 0,
    json_path: JsonPath = None,
    runs: Annotated[
        Path | None,
        typer.Option(
            help="Keep finished runs in this file, so that repeating the command resumes it."
        ),
    ] = None,
    k: flags.OldK = None,
    kappa: flags.OldKappas = None,
    rounds: flags.OldRounds = None,
    timeout: flags.OldTimeout = None,
    coin: flags.OldCoin = None,
    finality: flags.OldFinality = None,
) -> None:
    """Measure how well the protocol rounds decides against every kind of Byzantine agent.

    Runs use a fast model without messages; --events adds runs that simulate every message. The
    scenario's network partitions and killed agents are ignored.
    """
    from tmesh.cli.report.watch import counted
    from tmesh.simulation.campaigns import Store
    from tmesh.simulation.studies.cells import list_inputs
    from tmesh.simulation.swarm import Scenario
    from tmesh_lab.legacy.experiments import arena as measure
    from tmesh_legacy.first_release.adapter import translate_kind
    from tmesh_legacy.rounds.adversaries import names

    base = Scenario.default() if scenario is None else Scenario.find(scenario)
    if base.question is not None:
        raise InvalidInput("question: the arena takes none; vary `byzantine` with tmesh campaign")
    inputs = [scenario, *list_inputs(base)]
    given: dict[str, Any] = {"agents": agents}
    if topology is not None:
        given["topology"] = {"kind": topology, "hops": hops} if hops > 1 else {"kind": topology}
    elif hops > 1:
        print_warning("--hops has no effect without --topology")
    given = {key: setting for key, setting in given.items() if setting is not None}
    rules = {**base.rules, **dict(map(_parse_rule, rule or []))}
    base = base.varied(partitions=(), kills=0, byzantine={}, rules=rules, **given)
    warn_of_unused_settings(base.varied(majority=majority[0]) if majority else base)
    kinds = list(map(translate_kind, adversary or names()))
    cells = majority or [base.majority], faulty or [0, base.agents // 10], kinds
    bases = flags.apply_old_flags(base, kappa, k=k, rounds=rounds, timeout=timeout)
    scenarios = [varied for each in bases for varied in measure.scenarios(each, *cells)]
    inputs += [path for varied in scenarios for path in list_inputs(varied)]
    check_files({"--runs": runs, "--json": json_path}, inputs)
    with contextlib.ExitStack() as stack:
        store = stack.enter_context(Store(runs)) if runs is not None else None
        campaign = measure.Arena(scenarios, events or [], seeds, seed, store)
        try:
            with counted(campaign.missing) as step:
                campaign.measure(step)
        except KeyboardInterrupt:
            how = "with --runs FILE the others would have been kept"
            if runs is not None:
                how = f"the others are in {runs}, and the same command continues"
            raise Interrupted(f"missing runs: {campaign.missing}; {how}") from None
        finally:
            rows = campaign.rows()
            if rows:  # or the file of an earlier measurement stays
                write_json(json_path, [dataclasses.asdict(row) for row in rows])
                print("\n".join(measure.table(rows)))


def _parse_rule(text: str) -> tuple[str, object]:
    """Parse `NAME=VALUE` into a rule's name and its TOML value; a word needs no quotes."""
    name, separator, value = text.partition("=")
    if not separator:
        raise InvalidInput(f"--rule: {text!r} is not of the form NAME=VALUE")
    try:
        return name, tomllib.loads(f"value = {value}")["value"]
    except tomllib.TOMLDecodeError:
        return name, value
