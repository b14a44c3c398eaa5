"""The reader of maps, as `tmesh.formats.read_questions` finds it."""

from pathlib import Path

from tmesh.formats import ReadOptions
from tmesh.formats.tables.table import Table
from tmesh_robots.poses.logs.pose_graphs import parse_pose_graph
from tmesh_robots.poses.logs.sightings import read_maps
from tmesh_robots.poses.maps.sightings import Sensor


class MapReader:
    """Implements `TableReader`."""

    read_questions = staticmethod(read_maps)

    def parse_graph(self, path: Path, text: str, options: ReadOptions) -> tuple[Table, Sensor]:
        return parse_pose_graph(path, text, options.sensor)


MAP_READER = MapReader()
