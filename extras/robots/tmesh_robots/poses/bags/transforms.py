"""Reads the transforms of a recording as a map or as frames: each parent sights its children.

Static transforms join frames into a rigid body, which is one agent and has its top frame's name.
"""

import math
from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Any, NamedTuple

from scipy.spatial.transform import RigidTransform

from tmesh.formats.evidence.questions import ReadOptions
from tmesh.formats.instants import check_size
from tmesh.formats.messages import list_names, quote_cell
from tmesh.formats.tables.ids import sort_ids
from tmesh.formats.tables.numbers import is_unit_length
from tmesh.fusion import Evidence, Frames, Point, Sightings
from tmesh.support.errors import InvalidInput
from tmesh_robots.poses.bags.messages import INVALID, convert_quaternion, list_components
from tmesh_robots.poses.bags.recordings import ChannelMessages, Recordings
from tmesh_robots.poses.maps.sightings import MAX_METRES, MAX_SIGHTINGS


class TransformEnds(NamedTuple):
    """The ends of a transform."""

    #: The recording and the namespace of its topic, as in ``r1.bag:uav1/``.
    tree: str
    parent: str
    child: str


#: A translation and a quaternion with its scalar last.
_Numbers = tuple[tuple[float, ...], tuple[float, ...]]

#: The transforms of one instant, by parent and child.
_View = dict[tuple[str, str], _Numbers]


class TransformReader:
    """Turns the transforms of some `streams` into evidence of the `kind` map or frames."""

    def __init__(
        self, bags: Recordings, streams: Sequence[ChannelMessages], kind: str, options: ReadOptions
    ) -> None:
        self._bags, self._streams, self._options = bags, streams, options
        self._is_map = kind == "map"
        self._static: dict[TransformEnds, _Numbers] = {}
        #: The topics and publishers on which each parent of a tree has moving transforms.
        self._sources = defaultdict[tuple[str, str], set[tuple[str, str]]](set)
        #: For each frame that is fixed to another: the top frame, and the motion into that.
        self._mounts: dict[str, tuple[str, RigidTransform]] = {}

    def read_transforms(self) -> Iterator[tuple[int, TransformEnds, _Numbers]]:
        """Yield each transform after its time, but keep the static ones, unless all are static."""
        has_moving = not all(stream.is_static for stream in self._streams)
        for stream, recorded, message in self._bags.read(self._streams):
            tree, channel = name_tree(stream), stream.channel
            for each in message.transforms:
                edge = TransformEnds(
                    tree, each.header.frame_id.lstrip("/"), each.child_frame_id.lstrip("/")
                )
                motion = each.transform
                numbers = list_components(motion.translation), list_components(motion.rotation)
                if not (edge.parent and edge.child):
                    self._bags.skips.add(INVALID, f"on {channel.topic}", "a frame has no name")
                elif stream.is_static and has_moving:
                    self._static[edge] = numbers
                else:
                    self._sources[edge[:2]].add((channel.topic, channel.publisher))
                    yield self._bags.find_time(stream, recorded, each), edge, numbers

    def convert(
        self, instants: Mapping[str, Mapping[TransformEnds, _Numbers]]
    ) -> dict[str, dict[str, Evidence | None]]:
        """Return each agent's evidence for each instant's samples of `read_transforms`."""
        ends = self._name_frames(instants)
        views = {t: {ends[edge]: n for edge, n in view.items()} for t, view in instants.items()}
        moving = {pair for view in views.values() for pair in view}
        static = {ends[edge]: numbers for edge, numbers in self._static.items()}
        for view in views.values():  # as in tf2, a transform that moves replaces a static one
            for pair in view.keys() & static.keys():
                if view[pair] != static[pair]:
                    del static[pair]
        lasting = self._join_bodies(static, moving)
        views = {time: lasting | view for time, view in views.items()}
        agents = {self._find_body(parent) for parent, _ in [*moving, *lasting]}
        check_size(self._bags.path, entries=len(views) * len(agents))
        oriented = self._find_oriented(views.values(), agents) if self._is_map else set()
        return {t: self._convert_view(view, agents, oriented, t) for t, view in views.items()}

    def _name_frames(
        self, instants: Mapping[str, Mapping[TransformEnds, _Numbers]]
    ) -> dict[TransformEnds, tuple[str, str]]:
        """Put a tree's name before each frame that is also a parent in a tree beside it."""
        moving = {edge for view in instants.values() for edge in view}
        edges, original = {*self._static, *moving}, _find_originals(instants)
        # Equal static transforms alone are no sign, as each bag may have those of all robots.
        rivals = _find_rivals(edges, original) if _find_rivals(moving, original) else {}

        def name_frame(tree: str, frame: str) -> str:
            near = sorted(
                a for a in rivals.get(frame, ()) if _are_nested(a, original.get(tree, tree))
            )
            return near[0] + frame if near and near[-1].startswith(near[0]) else frame

        if repeated := sorted(rivals):
            cause = f"several robots have the frames {list_names(repeated)}"
            self._bags.add_note(f"{cause}, so these are named after their bags and namespaces")
        sources = defaultdict[str, set[tuple[str, str]]](set)
        for key, own in self._sources.items():
            sources[name_frame(*key)] |= own
        if crowded := sort_ids(frame for frame in sources if len(sources[frame]) > 1):
            cause = "parent frames with several topics or publishers are one agent each"
            self._bags.add_note(f"{cause}: {list_names(crowded)}")
        return {e: (name_frame(e.tree, e.parent), name_frame(e.tree, e.child)) for e in edges}

    def _join_bodies(self, static: _View, moving: set[tuple[str, str]]) -> _View:
        """Find the mounts. Return the other static transforms, if another body sights the child."""
        parents, steps, leaves = {parent for parent, _ in [*static, *moving]}, {}, {}
        for (parent, child), numbers in static.items():
            if self._is_map and child not in parents:
                leaves[parent, child] = numbers
                continue
            try:
                steps[child] = parent, _build_motion(numbers)
            except InvalidInput as error:
                self._bags.skips.add(INVALID, f"the static {parent} → {child}", error)
        for child, (top, motion) in steps.items():
            passed = {child}
            while top in steps and top not in passed:
                passed.add(top)
                top, motion = steps[top][0], steps[top][1] * motion
            if top in passed:
                self._bags.skips.add(INVALID, f"the static frame {child}", "it lies in a loop")
            else:
                self._mounts[child] = top, motion
        sighted = {(self._find_body(parent), child) for parent, child in [*moving, *leaves]}
        witnesses = Counter(child for _, child in sighted)
        if mounted := sort_ids({end for pair in moving for end in pair} & self._mounts.keys()):
            self._bags.add_note(f"static frames count for their top frames: {list_names(mounted)}")
        if unseen := sort_ids({child for _, child in leaves if witnesses[child] < 2}):
            self._bags.add_note(
                f"static frames that nobody sights are left out: {list_names(unseen)}"
            )
        return {pair: numbers for pair, numbers in leaves.items() if witnesses[pair[1]] > 1}

    def _find_body(self, frame: str) -> str:
        return self._mounts[frame][0] if frame in self._mounts else frame

    def _find_oriented(self, views: Iterable[_View], agents: set[str]) -> set[str]:
        """Return the landmarks that some transform turns.

        A transform must state a rotation, so a detector of points fills in the identity.
        """
        is_turned = defaultdict[str, bool](bool)
        for view in views:
            for (_, target), (_, quaternion) in view.items():
                if self._find_body(target) not in agents:
                    is_turned[target] |= any(quaternion[:3])
        if points := sort_ids(name for name in is_turned if not is_turned[name]):
            self._bags.add_note(
                f"landmarks that no transform turns are points: {list_names(points)}"
            )
        return {name for name in is_turned if is_turned[name]}

    def _convert_view(
        self, view: _View, agents: set[str], oriented: set[str], time: str
    ) -> dict[str, Evidence | None]:
        """In a map, all frames but the `agents` are landmarks. The `oriented` ones have poses."""
        bodies = {self._find_body(end) for pair in view for end in pair}
        names = sort_ids(bodies & agents if self._is_map else bodies)
        numbers = {name: number for number, name in enumerate(names)}
        seen = defaultdict[str, dict[Any, Any]](dict)
        for (parent, child), (point, quaternion) in view.items():
            agent, target = self._find_body(parent), self._find_body(child)
            target = target if target in numbers else child
            has_pose = target in numbers or (target in oriented and is_unit_length(quaternion))
            try:
                if agent == target:
                    raise InvalidInput("both frames belong to one body")
                place = _build_motion((point, quaternion)) if has_pose else _check_point(point)
                if target != child:
                    place = place * self._mounts[child][1].inv()
                if parent in self._mounts:
                    mount = self._mounts[parent][1]
                    place = mount * place if has_pose else mount.apply(place)
                seen[agent][numbers.get(target, target)] = place
            except InvalidInput as error:
                self._bags.skips.add(INVALID, f"{parent} → {child} at {time} s", error)
        return dict.fromkeys(names) | {a: self._report(a, p, time) for a, p in seen.items() if p}

    def _report(self, agent: str, places: Mapping[Any, Any], time: str) -> Evidence:
        options = self._options
        try:
            if not self._is_map:
                links = {target: place.rotation for target, place in places.items()}
                return Frames(links, options.tolerance_degrees, options.one_sided)
            kept = [*places.items()]
            if len(kept) > MAX_SIGHTINGS:
                kept.sort(key=lambda pair: math.hypot(*getattr(pair[1], "translation", pair[1])))
                cause = f"only the nearest {MAX_SIGHTINGS} of {len(kept):,} count"
                self._bags.skips.add(
                    "samples with too many sightings", f"{agent} at {time} s", cause
                )
            return Sightings(dict(kept[:MAX_SIGHTINGS]), options.sensor, options.up)
        except InvalidInput as error:
            raise self._bags.blame(f"frame {quote_cell(agent)} at {time} s: {error}") from None


def name_tree(stream: ChannelMessages) -> str:
    """Return a stream's recording and namespace, as a text to put before a name."""
    namespace = stream.channel.topic.strip("/").rpartition("/")[0]
    return f"{stream.recording}:" * bool(stream.recording) + f"{namespace}/" * bool(namespace)


def _are_nested(a: str, b: str) -> bool:
    return a.startswith(b) or b.startswith(a)


def _find_rivals(
    edges: Iterable[TransformEnds], original: Mapping[str, str]
) -> dict[str, list[str]]:
    """Return the frames that are parents in trees side by side, each with those trees."""
    owners = defaultdict[str, set[str]](set)
    for tree, parent, _ in edges:
        owners[parent].add(original.get(tree, tree))
    return {
        frame: rivals
        for frame, trees in owners.items()
        if (rivals := [a for a in trees if not all(_are_nested(a, b) for b in trees)])
    }


def _find_originals(instants: Mapping[str, Mapping[TransformEnds, _Numbers]]) -> dict[str, str]:
    """Map each tree that mostly repeats another to that one, as if two bags recorded one `/tf`."""
    sizes, echoes = Counter[str](), Counter[tuple[str, str]]()
    for view in instants.values():
        first: dict[Any, str] = {}
        for (tree, *ends), numbers in sorted(view.items()):
            sizes[tree] += 1
            echoes[tree, first.setdefault((*ends, numbers), tree)] += 1
    return {
        a: b for (a, b), count in echoes.items() if a != b and 2 * count > min(sizes[a], sizes[b])
    }


def _check_point(point: Sequence[float]) -> Any:
    if not math.hypot(*Point(point).coordinates) < MAX_METRES / 2:
        raise InvalidInput(f"the child is over {MAX_METRES // 2:,} metres away")
    return point


def _build_motion(numbers: _Numbers) -> RigidTransform:
    return RigidTransform.from_components(_check_point(numbers[0]), convert_quaternion(numbers[1]))
