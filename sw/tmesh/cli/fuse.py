"""`tmesh fuse`: the result that a swarm would certify, from a table of measurements."""

from collections.abc import Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Annotated

import typer

from tmesh.cli.options import JsonPath, console, notes, write_json
from tmesh.cli.outputs import check_files
from tmesh.cli.sighting_options import SensorFields, Up, parse_sensor, parse_vector
from tmesh.support.errors import InvalidInput
from tmesh.support.extras import require_package
from tmesh.support.files import write_text

if TYPE_CHECKING:
    from tmesh.core.config import CoreConfig
    from tmesh.formats import EvidenceTable, ReadOptions
    from tmesh.fusion import Fused

#: The values of an option that may be given several times.
Repeated = list[str] | None


def fuse(
    files: Annotated[
        list[Path],
        typer.Argument(
            help="A CSV table or a g2o pose graph; may be gzipped. A map may have several."
        ),
    ],
    kind: Annotated[
        str | None,
        typer.Option(
            help="map, frames, attitude, direction, point or choice; default: inferred from the "
            "header."
        ),
    ] = None,
    by: Annotated[
        Repeated,
        typer.Option(
            metavar="COLUMNS",
            help="Group the rows by these columns, and fuse each group separately.",
        ),
    ] = None,
    where: Annotated[
        Repeated,
        typer.Option(metavar="COLUMN=CELL", help="Read only the rows in which COLUMN equals CELL."),
    ] = None,
    columns: Annotated[
        Repeated,
        typer.Option("--columns", metavar="COLUMNS", help="Read the evidence from these columns."),
    ] = None,
    ignore: Annotated[
        Repeated, typer.Option(metavar="COLUMNS", help="Leave these columns out.")
    ] = None,
    rename: Annotated[
        Repeated, typer.Option(metavar="OLD=NEW", help="Read a column under another name.")
    ] = None,
    angles: Annotated[
        str | None, typer.Option(help="Unit of the angles in the file: degrees or radians.")
    ] = None,
    tolerance: Annotated[
        float | None,
        typer.Option(
            help="Angle in degrees beyond which a direction, attitude or link is an outlier. Use "
            "about four times the rms measurement error. Default: 8."
        ),
    ] = None,
    faults: Annotated[
        int | None,
        typer.Option(min=0, help="Number of liars to tolerate; default: just under a third."),
    ] = None,
    one_sided: Annotated[
        bool,
        typer.Option(
            "--one-sided", help="For frames: accept a link that only one of its two agents reports."
        ),
    ] = False,
    sensor: SensorFields = None,
    up: Up = None,
    device: Annotated[
        str,
        typer.Option(
            help="Device that computes: model, verilator, netlist, netlist:ice40, serial:PATH or "
            "udp:HOST."
        ),
    ] = "model",
    config: Annotated[
        str | None,
        typer.Option(
            help="Name of the core's configuration; a board tells its own. ecpix5 uses version 2 "
            "of the arithmetic, which changes the last bits."
        ),
    ] = None,
    arithmetic: Annotated[
        int | None,
        typer.Option(
            help="Version of the arithmetic, in place of the configuration's. Version 3 finds "
            "frames better and faster, and maps always use it."
        ),
    ] = None,
    json_path: JsonPath = None,
    output: Annotated[Path | None, typer.Option(help="Write all results to this CSV file.")] = None,
    picture: Annotated[
        Path | None, typer.Option(help="Draw the map to this file (.svg, .png).")
    ] = None,
) -> None:
    """Fuse the sightings, links, attitudes, directions, points or labels in a file, offline."""
    from tmesh.cli.report.fused_records import build_record, format_csv, name_components
    from tmesh.cli.report.fused_summary import format_summary, state_result
    from tmesh.formats import ReadOptions, read_questions
    from tmesh.fusion.offline import choose_config

    options = ReadOptions(
        kind=kind,
        tolerance_degrees=ReadOptions.tolerance_degrees if tolerance is None else tolerance,
        one_sided=one_sided,
        angles=angles,
        rename=_parse_pairs("--rename", _split_commas(rename)),
        where=_parse_pairs("--where", where or []),
        by=_split_commas(by),
        columns=_split_commas(columns),
        ignore=_split_commas(ignore),
        sensor=parse_sensor(sensor),
        up=parse_vector("--up", up),
    )
    questions = read_questions(files, options)
    check_files({"--json": json_path, "--output": output, "--picture": picture}, files)
    if picture is not None:
        _check_picture(picture, questions)
    kind, components = questions[0].kind, name_components(questions[0])
    remarks = [*questions[0].notes, *_note_idle_options(kind, tolerance, options)]
    for remark in remarks:
        notes.out(f"tmesh: note: {remark}")

    core = choose_config(kind == "map", config, arithmetic, device)
    # A board tells its own configuration, whose arithmetic is then checked.
    results = _fuse_questions(
        files[0], questions, faults, device, core, arithmetic if core is None else None
    )
    if on_host := sum(sum(fused.host_operations.values()) for fused in results):
        total = sum(sum(fused.operations.values()) for fused in results)
        remarks.append(f"model computed {on_host:,} of {total:,} operations in place of {device}")
        notes.out(f"tmesh: note: {remarks[-1]}")
    records = list(map(build_record, questions, results))
    document = {"kind": kind, "components": components, "notes": remarks, "results": records}
    write_json(json_path, document)
    if output is not None:
        write_text(output, format_csv(kind, components, records))
    if picture is not None:
        from tmesh.cli.report.map_picture import save_map

        title = state_result(kind, components, records[0]["value"])
        save_map(results[0], questions[0].names, title, picture)
    console.out(format_summary(kind, components, records))


def _check_picture(path: Path, questions: Sequence["EvidenceTable"]) -> None:
    if questions[0].kind != "map":
        raise InvalidInput(f"--picture draws a map, not the kind {questions[0].kind}")
    if len(questions) > 1:
        raise InvalidInput("--picture draws one map; pick it with --where in place of --by")
    require_package("matplotlib", "plot", "--picture")
    from tmesh.support.figures import check_suffix

    check_suffix(path)


def _fuse_questions(
    file: Path,
    questions: Sequence["EvidenceTable"],
    faults: int | None,
    device_name: str,
    config: "str | CoreConfig | None",
    arithmetic: int | None,
) -> list["Fused"]:
    from tmesh import fusion
    from tmesh.cli.report.watch import watched
    from tmesh.core.devices import open_device
    from tmesh.formats.messages import blame_line

    results = []
    with open_device(device_name, config) as device, watched("questions", len(questions)) as show:
        for question in questions:
            try:
                results.append(
                    fusion.fuse(question.evidence, faults, device, arithmetic=arithmetic)
                )
            except InvalidInput as error:
                cause = f"in the question that starts here, {error}"
                raise blame_line(file, question.line, cause, "change its rows or options") from None
            show(len(results), f"{len(results):,} of {len(questions):,}")
    return results


def _split_commas(values: Repeated) -> list[str]:
    return [name for value in values or [] for name in value.split(",")]


def _parse_pairs(option: str, values: Sequence[str]) -> dict[str, str]:
    pairs = {}
    for value in values:
        column, equals_sign, text = value.partition("=")
        if not equals_sign:
            raise InvalidInput(f"{option} takes COLUMN=TEXT, not {value!r}")
        if column in pairs:
            raise InvalidInput(f"{option} names the column {column!r} twice")
        pairs[column] = text
    return pairs


def _note_idle_options(kind: str, tolerance: float | None, options: "ReadOptions") -> list[str]:
    is_idle = {
        "--tolerance": tolerance is not None and kind in ("choice", "point", "map"),
        "--one-sided": options.one_sided and kind != "frames",
        "--sensor": options.sensor is not None and kind != "map",
        "--up": options.up is not None and kind != "map",
    }
    return [f"{option} has no effect on the kind {kind}" for option in is_idle if is_idle[option]]
