"""Reads logs, which are bags or tables with times, as one question for each instant."""

import contextlib
from collections import Counter, defaultdict
from collections.abc import Mapping, Sequence
from dataclasses import replace
from pathlib import Path

from tmesh.formats.evidence.frame_names import FRAME_ID, explain_frames
from tmesh.formats.evidence.parsed_files import ParsedFile, find_layout, is_one_file, open_files
from tmesh.formats.evidence.questions import (
    EvidenceTable,
    ReadOptions,
    holds_map,
    list_paths,
    read_other,
)
from tmesh.formats.evidence.sighting_columns import find_ends, find_orientation, name_columns
from tmesh.formats.instants import TIME, check_size, find_instant, format_instant, to_period
from tmesh.formats.messages import blame_file, list_names
from tmesh.formats.sources import merge_notes
from tmesh.formats.tables.ids import ROWS_AS_AGENTS, check_spellings, sort_ids
from tmesh.formats.tables.numbers import MISSING
from tmesh.formats.tables.quantities import list_places
from tmesh.formats.tables.table import Column
from tmesh.formats.tables.times import parse_time
from tmesh.fusion import Choice, Evidence, Frames, Sightings
from tmesh.fusion.encoding import MAX_AGENTS
from tmesh.support.errors import InvalidInput
from tmesh.support.garbage import collect_seldom
from tmesh_robots.poses.bags.files import is_bag
from tmesh_robots.poses.bags.replay import read_bags
from tmesh_robots.poses.bags.trails import list_bag_options
from tmesh_robots.poses.logs.sightings import read_maps

_TABLE_OPTIONS = ("by", "where", "columns", "ignore", "rename", "titles", "angles")


def read_log(
    path: str | Path | Sequence[str | Path],
    options: ReadOptions | None = None,
    topics: str | Sequence[str] = (),
) -> list[EvidenceTable]:
    """Read ROS bags or tables with times; return a question for each instant that has a sample.

    Instants lie `options.every` seconds apart, by default 1. Each question has its instant under
    ``group["time"]``, and all agents of the log. An agent abstains if it has no sample within half
    a period. `topics` are the names or patterns, such as ``/drone*/imu``, that a bag is read from.
    The title ``time`` in `options.where` picks one instant.

    Raises
    ------
    InvalidInput
        For a bad or ambiguous file, with the cause and the fix.
    NotSupported
        For a bag, if the extra ``bags`` is not installed.
    """
    paths, options = list(dict.fromkeys(list_paths(path))), options or ReadOptions()
    topics = [topics] if isinstance(topics, str) else topics
    every = 1.0 if options.every is None else options.every
    period, where = to_period(every), dict(options.where)
    time, options = where.pop(TIME, None), replace(options, where=where)
    if not are_bags(paths, options, topics):
        questions = _read_tables(paths, replace(options, every=every))
        questions.sort(key=lambda question: float([*question.group.values()][-1]))
    else:
        questions = read_bags(paths, options, period, topics)
    choices = (e for question in questions if question.kind == "choice" for e in question.evidence)
    weights = (each.weights if isinstance(each, Choice) else each for each in choices)
    labels = {label for each in weights if isinstance(each, Mapping) for label in each}
    check_spellings(paths[0], "labels", labels)
    check_spellings(paths[0], "ids", {name for question in questions for name in question.names})
    notes = [*questions[0].notes]
    if options.every is None:
        notes.append("instants lie 1 s apart; --every changes that")
    questions = _add_absent_agents(paths[0], questions, notes)
    return questions if time is None else _pick_instant(paths[0], questions, time, period)


def _pick_instant(
    path: Path, questions: Sequence[EvidenceTable], time: str, period: int
) -> list[EvidenceTable]:
    """Return the questions of the instant that is nearest to a user's `time`."""
    if (seconds := parse_time(time)) is not None and abs(seconds) < 1e12:
        instant = format_instant(find_instant(round(seconds * 1e6), period)[0])
        if picked := [question for question in questions if question.group[TIME] == instant]:
            return picked
    instants = list_names([*dict.fromkeys(question.group[TIME] for question in questions)])
    raise blame_file(path, f"no instant lies at {list_names([time])}; choose among {instants}")


def are_bags(paths: Sequence[Path], options: ReadOptions, topics: Sequence[str]) -> bool:
    """Tell bags from tables. Raises `InvalidInput` for a mix, or for an option of the other."""
    others = [path for path in paths if not is_bag(path)]
    if len(others) == len(paths):
        if given := ["--topics"] * bool(topics) + list_bag_options(options):
            raise blame_file(paths[0], f"this is no bag; leave out {given[0]}")
        return False
    if others:
        raise blame_file(others[0], "this is no bag; give either bags or tables")
    if [*options.ignore] == [FRAME_ID]:  # the one field of a message that can be ignored
        options = replace(options, ignore=())
    if given := [name for name in _TABLE_OPTIONS if getattr(options, name)]:
        raise blame_file(paths[0], f"--{given[0]} is for tables; choose a bag's data with --topics")
    return True


@collect_seldom()
def _read_tables(paths: Sequence[Path], options: ReadOptions) -> list[EvidenceTable]:
    """Read tables. Unless they form a map, the agents of several files are named after those."""
    files, size, is_alone, targets = [], _Size(), is_one_file(paths), _Targets()
    for file in open_files(paths, options):
        files.append(file)
        if not (is_alone or options.kind) and targets.add(file):
            options = replace(options, kind="map")
        if holds_map(file, options):
            options = replace(options, kind="map")
        size.add(file, options)
    if targets.differ:
        kind, other = ("map", "point") if options.kind else ("point", "map")
        for file in files:
            file.table.add_note(
                f"the rows are read as the kind {kind}; if not, give --kind {other}"
            )
    if options.kind == "map":
        return read_maps(files, options)
    logs = {file.table.path: read_other(file, options) for file in files}
    return logs[paths[0]] if is_alone else _merge_logs(logs)


class _Targets:
    """Tells sightings from estimates of one point, where each robot has its own file."""

    def __init__(self) -> None:
        self._by_instant = defaultdict[tuple[str, ...], set[str]](set)

    @property
    def differ(self) -> bool:
        """Whether the files so far have points of several targets."""
        return len(set[str]().union(*self._by_instant.values())) > 1

    def add(self, file: ParsedFile) -> bool:
        """Take a file, and tell whether the files so far form a map.

        One common point at a time cannot align the robots' frames, but one common pose can.
        """
        table, (observer, target) = file.table, find_ends(file.table)
        if observer or not target:
            return False
        keys = {column.key for column in name_columns(table).columns}
        if "bearing" in keys or "x" not in keys:
            return "bearing" in keys
        for _, cells in table.rows:
            instant = tuple(cells[column.position] for column in file.grouping)
            self._by_instant[instant] |= {cells[target.position]} - MISSING
        if find_orientation(table):
            return self.differ
        return any(len(names) > 1 for names in self._by_instant.values())


class _Size:
    """Refuses a log that is too large, before the slow conversion of its rows to evidence."""

    def __init__(self) -> None:
        self._samples = 0
        self._instants = defaultdict[tuple[str, ...], set[str]](set)
        self._agents = defaultdict[tuple[str, ...], set[tuple[str, str | int]]](set)

    def add(self, file: ParsedFile, options: ReadOptions) -> None:
        """Count a file's rows, and the instants and the agents of each group."""
        table, (*grouping, clock) = file.table, file.grouping
        owner, ends = "", [find_ends(table)[0]]  # the files of a map share their agents
        if options.kind != "map":
            with contextlib.suppress(InvalidInput):  # the table is part of a map, or refused later
                layout = find_layout(table, options)
                owner, ends = str(table.path), [layout.agent, *filter(None, [layout.neighbour])]
        rows = Counter[tuple[tuple[str, ...], str]]()  # without ids, each row is an agent
        for _, cells in table.rows:
            group, instant = tuple([cells[c.position] for c in grouping]), cells[clock.position]
            self._instants[group].add(instant)
            rows[group, instant] += 1
            for end in ends:
                name = cells[end.position] if end else rows[group, instant]
                self._agents[group].add((owner, name))
        self._samples += len(table.rows)
        entries = sum(len(self._instants[g]) * len(self._agents[g]) for g in self._instants)
        check_size(table.path, samples=self._samples, entries=entries)


def _merge_logs(logs: Mapping[Path, Sequence[EvidenceTable]]) -> list[EvidenceTable]:
    """Join the questions of several files by their groups, and name the agents after the files."""
    first_path, (first, *_) = next(iter(logs.items()))
    if first.kind == "frames":
        raise blame_file(first_path, "the kind frames takes one file; join the links in one table")
    notes = merge_notes({path: log[0].notes for path, log in logs.items()})
    notes = [note for note in notes if not note.endswith(ROWS_AS_AGENTS)]
    merged: dict[tuple[str, ...], EvidenceTable] = {}
    for path, log in logs.items():
        if _list_shared(log[0]) != _list_shared(first):
            own, other = list_names(_list_shared(log[0])), list_names(_list_shared(first))
            cause = f"it has {own}, and {first_path} {other}"
            raise blame_file(path, f"{cause}; give all files the same columns, or --ignore some")
        is_one_agent = len({name for question in log for name in question.names}) == 1
        for question in log:
            names = [f"{path}" if is_one_agent else f"{path}:{name}" for name in question.names]
            cells, empty = tuple(question.group.values()), replace(question, names=[], evidence=[])
            before = merged.get(cells, empty)
            if len(frames := {before.frame, question.frame} - {""}) > 1:
                raise blame_file(path, "; ".join(explain_frames(frames)))
            before = replace(before, frame=before.frame or question.frame)
            evidence = [*before.evidence, *question.evidence]
            names = [*before.names, *names]
            merged[cells] = replace(before, names=names, evidence=evidence, line=0, notes=notes)
    return list(merged.values())


def _list_shared(question: EvidenceTable) -> list[str]:
    """List what the files of a log must share. Only a point's numbers keep their units."""
    if question.kind != "point":
        return [question.kind]
    columns = [Column.from_title(*pair) for pair in enumerate(question.titles)]
    units = [column.unit or unit for column, unit in zip(columns, question.units, strict=True)]
    if [place.key for place in list_places(columns[:2])] == ["latitude", "longitude"]:
        return ["lat", "lon", *(f"alt ({unit or 'm'})" for unit in units[2:])]
    parts = zip(question.titles, units, strict=True)
    return [title if unit in title.casefold() else f"{title} ({unit})" for title, unit in parts]


def _add_absent_agents(
    path: Path, questions: Sequence[EvidenceTable], notes: Sequence[str]
) -> list[EvidenceTable]:
    """Give each instant all agents of its group, so that a few alone back no result."""
    groups = [tuple(question.group.values())[:-1] for question in questions]
    members = defaultdict[tuple[str, ...], set[str]](set)
    for group, question in zip(groups, questions, strict=True):
        members[group].update(question.names)
    if max(map(len, members.values())) > MAX_AGENTS:
        raise blame_file(path, f"the limit is {MAX_AGENTS:,} agents; split the log")
    check_size(path, entries=sum(len(members[group]) for group in groups))
    names = {group: sort_ids(members[group]) for group in members}
    numbers = {group: {name: n for n, name in enumerate(names[group])} for group in members}
    complete = []
    for group, question in zip(groups, questions, strict=True):
        evidence = dict(zip(question.names, question.evidence, strict=True))
        if question.names != names[group]:
            for name, entry in evidence.items():
                evidence[name] = _renumber(entry, question.names, numbers[group])
        entries = [evidence.get(name) for name in names[group]]
        complete.append(replace(question, names=names[group], evidence=entries, notes=notes))
    return complete


def _renumber(
    evidence: Evidence | None, names: Sequence[str], numbers: Mapping[str, int]
) -> Evidence | None:
    """Replace the numbers of agents in one instant, whose `names` are given, by `numbers`."""
    if isinstance(evidence, Frames):
        return replace(evidence, links={numbers[names[n]]: r for n, r in evidence.links.items()})
    if not isinstance(evidence, Sightings):
        return evidence
    # An agent that observed nothing in this instant was taken for a landmark.
    keys = {
        k: numbers.get(k, k) if isinstance(k, str) else numbers[names[k]] for k in evidence.seen
    }
    seen = {keys[key]: place for key, place in evidence.seen.items()}
    extra = {keys[key]: metres for key, metres in evidence.extra_metres.items()}
    return Sightings(seen, evidence.sensor, evidence.up, evidence.position, extra)
