"""The sample swarms of all kinds, also of those that the extras add."""

from tmesh.fusion import KINDS, samples

SAMPLES = samples.SAMPLES | {
    name: sample for kind in KINDS.values() for name, sample in kind.list_samples().items()
}
