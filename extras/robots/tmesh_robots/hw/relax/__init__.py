"""RELAX, which moves rigid bodies until their rows fit, with the bits of `golden.relax`.

`RelaxUnit` joins the parts. Each `Lane` computes one hypothesis, with the stages `RowResidual` and
`RowSums`. Four lanes form a `Cluster`, and share the serial parts, which serve one lane in
each cycle: `MotionPipeline` before the lanes, and `LinkForces` with the stage `LinkGradient` behind
them. After a sweep, a `Mover` updates the bodies of one cluster or of several.

The blocks' *Resources* count an ECP5's multipliers of 18 × 18 bits and block RAMs of 18 kbit.
"""

from .unit import RelaxUnit

__all__ = ["RelaxUnit"]
