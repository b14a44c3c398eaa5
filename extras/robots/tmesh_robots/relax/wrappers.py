"""Calls a device's `run_relax`, which a program may have wrapped or overridden.

A wrapper with the arguments of 0.4.0 takes no `seed` and no `exempt`. Both then travel inside the
framework, so the wrapper sees each call, and the bits stay the same.
"""

import dataclasses
from collections.abc import Callable

from tmesh_robots.relax.commands import Framework, RelaxCall, RelaxReply


@dataclasses.dataclass(frozen=True, eq=False)
class SeededFramework(Framework):
    """A framework that carries the random errors of its `call` through an older wrapper."""

    call: RelaxCall
    restored: list[RelaxCall] = dataclasses.field(default_factory=list)

    def restore_errors(self, call: RelaxCall) -> RelaxCall:
        """Add the seed and the exempt links to the `call` that the wrapper has passed on."""
        self.restored.append(call._replace(seed=self.call.seed, exempt=self.call.exempt))
        return self.restored[-1]


def call_relax(run_relax: Callable[..., RelaxReply], call: RelaxCall) -> RelaxReply | None:
    """Return the reply of `run_relax`, or None if it has not applied the call's random errors."""
    options = {"noisy": call.noisy, "judged": call.judged, "bodies": call.bodies}
    try:
        return run_relax(*call[:4], seed=call.seed, exempt=call.exempt, **options)
    except TypeError as error:  # a signature would not show an older wrapper inside of another
        if "unexpected keyword argument 'seed'" not in str(error):
            raise
    if not call.noisy or (call.seed == 0 and call.exempt is None):
        return run_relax(*call[:4], **options)
    tables = call.framework
    framework = SeededFramework(tables.bodies, tables.links, tables.rows, call)
    reply = run_relax(framework, *call[1:4], **options)
    return reply if framework.restored else None
