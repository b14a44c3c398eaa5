"""The interface through which another package adds options and files to `tmesh fuse`."""

import abc
import dataclasses
import inspect
from collections.abc import Callable, Mapping
from pathlib import Path
from typing import TYPE_CHECKING, Any, ClassVar, NamedTuple

from tmesh.support.errors import InvalidInput
from tmesh.support.extensions import Registry

if TYPE_CHECKING:
    from tmesh.formats import ReadOptions


class FuseJob(NamedTuple):
    """The values of the trunk's options of `tmesh fuse`."""

    files: list[Path]
    options: "ReadOptions"
    has_tolerance: bool  #: whether the user has stated it
    faults: int | None
    resilience: int | None
    device: str
    config: str | None
    outputs: Mapping[str, Path | None]  #: by their options

    @property
    def finds_parts(self) -> bool:
        """Whether `fuse_parts` replaces a swarm's fusion."""
        return self.resilience is not None or self.options.trust_odometry

    def check_frame_options(self, kind: str | None) -> None:
        """Raise `InvalidInput` if an option for frames meets another kind."""
        if self.finds_parts and kind not in (None, "frames"):
            option = "--trust-odometry" if self.resilience is None else "--resilience"
            cause = f"{option} is for frames, not the kind {kind}"
            raise InvalidInput(f"{cause}; leave out that option")

    def list_idle(self, kind: str) -> list[str]:
        """List the given options that have no effect on a kind."""
        has_angles = kind in ("frames", "attitude", "direction")
        is_idle = {
            "--tolerance": self.has_tolerance and not has_angles,
            "--one-sided": self.options.one_sided and kind != "frames",
            "--weighted": self.options.weighted and kind != "frames",
        }
        return [option for option in is_idle if is_idle[option]]


def note_idle(options: list[str], kind: str) -> list[str]:
    """Return a note for each of the `options`, which have no effect on a kind."""
    return [f"{option} has no effect on the kind {kind}" for option in options]


@dataclasses.dataclass(frozen=True, kw_only=True)
class FuseExtension(abc.ABC):
    """Further options of `tmesh fuse`, and the work that they ask for.

    A subclass is a dataclass. Each field is an option with a default, and is annotated as for
    Typer. Its module loads with every `tmesh fuse`, so it should import little.
    """

    #: The headings of the help, each with the names of its options.
    headings: ClassVar[Mapping[str, str]] = {}

    @property
    def is_asked(self) -> bool:
        """Whether the user has given any of these options."""
        return any(getattr(self, field.name) != field.default for field in dataclasses.fields(self))

    @abc.abstractmethod
    def fuse(self, job: FuseJob, refusal: InvalidInput | None) -> None:
        """Read the job's files, fuse them, and report the results.

        This runs if the extension is asked, or if the files are no plain table of a built-in kind.
        `refusal` tells why they are none, if the trunk has tried to read them.
        """


EXTENSIONS = Registry[type[FuseExtension]]("tmesh.fuse")


def collect_headings() -> dict[str, str]:
    """Return the headings of all extensions."""
    return {title: names for each in EXTENSIONS.values() for title, names in each.headings.items()}


def add_options[Command: Callable[..., None]](command: Command) -> Command:
    """Show Typer the options of all extensions, in place of a command's last parameter, `**`."""
    *own, _ = inspect.signature(command).parameters.values()
    further = [
        inspect.Parameter(
            field.name, inspect.Parameter.KEYWORD_ONLY, default=field.default, annotation=field.type
        )
        for extension in EXTENSIONS.values()
        for field in dataclasses.fields(extension)
    ]
    vars(command)["__signature__"] = inspect.Signature([*own, *further])
    return command


def build_extensions(values: Mapping[str, Any]) -> list[FuseExtension]:
    """Build each extension from those of the `values` that belong to its options."""
    extensions = []
    for extension in EXTENSIONS.values():
        names = {field.name for field in dataclasses.fields(extension)}
        extensions.append(extension(**{name: values[name] for name in names & values.keys()}))
    return extensions
