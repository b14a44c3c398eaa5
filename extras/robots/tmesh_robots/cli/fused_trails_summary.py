"""The summary that `tmesh fuse` prints for trails: poses and levels, or reasons and advice."""

import dataclasses
import math
import statistics
from collections import Counter
from collections.abc import Sequence

from scipy.spatial.transform import Rotation

from tmesh.cli.report.fused_records import Record
from tmesh.cli.report.fused_summary import MAX_ROWS, align_rows, format_excerpt, list_briefly
from tmesh.cli.report.plurals import format_count
from tmesh.formats import TrailLog
from tmesh.formats.instants import TIME
from tmesh.support.text import escape_controls
from tmesh_robots.cli.levels import format_level, name_threat
from tmesh_robots.poses.logs.checks.motion import stays_level
from tmesh_robots.poses.maps.sightings import ALL_SENSOR_LIMITS, Sensor
from tmesh_robots.poses.trails.frontend.odometry import KEPT_KEYFRAMES
from tmesh_robots.poses.trails.messages.encoded_map import Reason
from tmesh_robots.poses.trails.messages.report import MAX_STEP, MILLI

_ADVICE: dict[str, str] = {
    Reason.NO_LINK: "No measurement joins it to another trail. Check ids and clocks. If odometry "
    "comes less often than each {gap:g} s, raise --step. If both ends' ranges differ, state more "
    "noise, as with --sensor {noisier}.{far}",
    Reason.APART: "No chain of links joins it to the largest group. It needs a range or a sighting "
    "to that group. If such links are pruned, state more noise, as with --sensor {noisier}.{far}",
    Reason.TOO_LITTLE_MOTION: "Its place or heading stays vague. It must move and turn, or sight "
    "another robot. If --sensor or --drift overstate the noise, lower them.{slow}",
    Reason.TWO_PLACES_FIT: "Its links also fit another place, such as a mirror image. It needs "
    "more turns or neighbours.{slow}{flat}",
    Reason.CONTRADICTED: "Too many of its links fail. Check units and clocks. If its data are "
    "sound, state more noise, as with --sensor {noisier}, or with --drift.",
    Reason.TOO_FEW_LINKS: "Its pose rests on at most {faults}, which may lie. It needs more "
    "neighbours or motion, or a smaller --faults, down to 0.",
}

#: A robot on a floor gets these reasons if its height is unknown.
_VAGUE = {Reason.TOO_LITTLE_MOTION, Reason.TWO_PLACES_FIT, Reason.TOO_FEW_LINKS}

_UNANCHORED = (
    "after one rotation and shift of the whole map. So a horizontal distance errs by at most the "
    "sum of two levels, but a coordinate above may err by more"
)

_UNBACKED = (
    "not backed: The map may fall apart without {liars}. It needs more poses and links, or a "
    "smaller --faults, down to 0."
)

#: For each sort of measurement, the fields of `Sensor` that the advice triples, and their least.
_NOISIER = {
    "range": {"metres": 0.15, "bias_metres": 0.3},
    "sighting": {"metres": 0.15, "across_metres": 0.15, "bearing_degrees": 1.8},
}


def state_result(record: Record) -> str:
    """Return the first sentence of a summary, which counts the poses."""
    landmarks = len(record["value"]["landmarks"]) if record["value"] else 0
    placed = f"{len(record['deviations']):,} of {format_count(record['agents'], 'robot')}"
    rest = f" and {format_count(landmarks, 'landmark')}" if landmarks else ""
    return f"The trails place {placed}{rest} at {record['group'][TIME]} s."


def format_summary(records: Sequence[Record], log: TrailLog, calibrated: bool) -> str:
    """Describe the last of the `records` in full. If there are several, tabulate each robot's."""
    last = records[-1]
    lines = [state_result(last), "", *align_rows(_list_facts(last)), *_list_places(last, log.names)]
    if len(records) > 1:
        lines += _summarise_ticks(records, log.names)
    advice = [*_list_cures(last, log, calibrated), *_list_advice(last, log), *_explain_levels(last)]
    return "\n".join(map(escape_controls, lines + [""] * bool(advice) + advice))


def _list_cures(record: Record, log: TrailLog, calibrated: bool) -> list[str]:
    """Return the cures that concern the whole log. They are likelier than those for one robot."""
    cures = [f"warning: {doubt[0].upper()}{doubt[1:]}." for doubt in log.doubts]
    reasons = {*record["reasons"].values()}
    if not log.flat and reasons & _VAGUE and stays_level(log.entries):
        cures.append("No robot climbs. If they share one floor, give --flat.")
    is_hopeless = Reason.TOO_FEW_LINKS in reasons and not record["deviations"]  # as with an offset
    if not calibrated and (reasons & {Reason.CONTRADICTED, Reason.NO_LINK} or is_hopeless):
        cures.append("--calibrate estimates the noise and the step from the log.")
    return cures


def _explain_levels(record: Record) -> list[str]:
    value, lines = record["value"], list[str]()
    if value and value["protection"]:
        where = "in the shared frame" if value["anchored"] else _UNANCHORED
        bounds = "They bound the horizontal, vertical and heading error of each honest robot"
        lines.append(f"protection levels: {bounds} {name_threat(value['protected'])}, {where}.")
    if record["frame"] and len(record["deviations"]) > 1:
        lines.append(f"deviation: It includes the error of {record['frame']}, whose frame this is.")
    if value and record["deviations"].keys() - value["protection"].keys():
        lines.append("no levels: The pose is an estimate, but nothing bounds its error.")
    return lines


def _list_advice(record: Record, log: TrailLog) -> list[str]:
    is_long = log.entries[-1].time - log.entries[0].time > KEPT_KEYFRAMES * log.step
    step = min(4 * log.step, MAX_STEP / MILLI) if is_long else log.step
    facts = {
        "gap": 2 * log.step,
        "slow": f" For slow robots, --step {step:g} keeps a longer trail." * (step > log.step),
        "flat": "" if log.flat else " Give heights, or --flat if all lies in one plane.",
        "far": " A link far longer than the others needs --faults 0." * bool(record["faults"]),
        "liars": format_count(record["faults"], "robot"),
        "noisier": _format_noisier(log),
        "faults": format_count(record["faults"], "other robot"),
    }
    counts = Counter(record["reasons"].values())
    reasons = sorted(filter(counts.get, _ADVICE), key=lambda reason: -counts[reason])
    lines = [f"{reason}: {_ADVICE[reason]}" for reason in reasons]
    if record["deviations"] and record["faults"] and not record["backed"]:
        lines.append(_UNBACKED)
    return [line.format(**facts) for line in lines]


def _format_noisier(log: TrailLog) -> str:
    """Return a value of --sensor with more noise, which keeps the other fields that were stated."""
    stated, usual = dataclasses.asdict(log.sensor or Sensor()), dataclasses.asdict(Sensor())
    fields = {name: value for name, value in stated.items() if value != usual[name]}
    for sort in sorted({entry.sort for entry in log.entries} & _NOISIER.keys()) or ["range"]:
        for name, least in _NOISIER[sort].items():
            fields[name] = min(max(3 * stated[name], least), ALL_SENSOR_LIMITS[name][1])
    return ",".join(f"{name}={fields[name]:.3g}" for name in stated if name in fields)


def _list_facts(record: Record) -> list[tuple[str, str]]:
    value = record["value"]
    facts = [
        ("witnesses", f"{record['witnesses']:,} of {format_count(record['agents'], 'agent')}"),
        ("backed", "yes" if record["backed"] else "no"),
        ("without a pose", list_briefly([*record["reasons"]])),
        ("kept links", f"{len(record['links']):,}" if record["links"] else "0 between robots"),
        ("pruned links", list_briefly([*map("–".join, record["pruned"])])),
    ]
    if value:
        frame = "shared positions" if value["anchored"] else "arbitrary"
        facts.append(("suspects", list_briefly(value["suspects"])))
        facts.append(("frame", f"odometry of {record['frame']}" if record["frame"] else frame))
    if record["spoofed"]:
        facts.append(("spoofed positions", list_briefly(record["spoofed"])))
    return [*facts, ("digest", record["digest"])]


def _list_places(record: Record, names: Sequence[str]) -> list[str]:
    value, rows = record["value"] or {"agents": {}, "landmarks": {}}, []
    for name in names[:MAX_ROWS]:
        place = value["agents"].get(name)
        if deviations := record["deviations"].get(name):
            x, y, _ = Rotation.from_quat(place[3:], scalar_first=True).apply([1, 0, 0])
            heading = f"{math.degrees(math.atan2(y, x)):z.1f}"
            rest = [heading, f"{math.hypot(*deviations[:3]):.2f} m, {deviations[3]:.1f}°"]
            level = value["protection"].get(name)
            rest.append(format_level(**level) if level else "no levels")
        else:
            rest = ["–", "–", f"no pose: {record['reasons'][name]}"]
        rows.append([name, *_format_point(place), *rest])
    header = ["robot", "x, m", "y, m", "z, m", "heading, °", "deviation", "protection levels"]
    lines = format_excerpt(header, rows, len(names))
    if landmarks := [*value["landmarks"].items()]:
        rows = [[name, *_format_point(point)] for name, point in landmarks[:MAX_ROWS]]
        lines += format_excerpt(["landmark", *header[1:4]], rows, len(landmarks))
    return lines


def _format_point(place: Sequence[float] | None) -> list[str]:
    return [f"{metres:z.2f}" for metres in place[:3]] if place else ["–"] * 3


def _summarise_ticks(records: Sequence[Record], names: Sequence[str]) -> list[str]:
    rows, tables = [], [record["value"]["protection"] for record in records if record["value"]]
    for name in names[:MAX_ROWS]:
        metres = [
            math.hypot(*r["deviations"][name][:3]) for r in records if name in r["deviations"]
        ]
        levels = [table[name]["horizontal"] for table in tables if name in table]
        reasons = [record["reasons"][name] for record in records if name in record["reasons"]]
        usual = statistics.mode(reasons or ["–"])
        rows.append([name, *_summarise_metres(metres), *_summarise_metres(levels), usual])
    header = ["robot", f"ticks with a pose, of {len(records):,}", "median deviation, m"]
    header += ["with levels", "median horizontal level, m", "usual reason"]
    return format_excerpt(header, rows, len(names))


def _summarise_metres(metres: Sequence[float]) -> tuple[str, str]:
    return f"{len(metres):,}", f"{statistics.median(metres):.2f}" if metres else "–"
