"""The table `[teams]` of a scenario file."""

from typing import Annotated, Literal

from pydantic import Field

from tmesh.consensus.teams.cover import CELL_SIZE, MAX_CELL_SIZE, MIN_CELL_SIZE
from tmesh.simulation.network.channel import Seconds
from tmesh.support.settings import Settings


class TeamSettings(Settings):
    """Overlapping teams certify their own frames, and each agent glues the certificates.

    The simulator builds the teams from the mesh, unless the table `[rules]` lists `teams`.
    """

    cell_size: Annotated[int, Field(ge=MIN_CELL_SIZE, le=MAX_CELL_SIZE)] = CELL_SIZE
    """Mean number of agents in a cell. A team is a cell with its neighbours."""
    disjoint: bool = False
    """Only with `[payments]`: make each team a cell without its neighbours. Such teams pay faster,
    but are captured more easily."""
    spread: bool = True
    """Pass the certificates of all teams from neighbour to neighbour. Otherwise the run ends when
    each agent holds those of its own teams."""
    split_seconds: Seconds = 0.0
    """Simulated time from the start in which no message passes between the left and the right half
    of the mesh. The tables `[[partitions]]` describe other splits."""
    captured: Annotated[int, Field(ge=0)] = 0
    """Number of random teams whose certificates an attacker signs. Their members act honestly in
    their other teams."""
    capture: Literal["turn", "fork"] = "turn"
    """With `turn`, a captured team certifies that its right half is turned by the question's `lie`.
    With `fork`, it certifies that for its right half, and the true frames for its left half."""
