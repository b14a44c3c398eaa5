"""RELAX, which moves rigid bodies until their rows fit, with the bits of `golden.relax`.

`RelaxUnit` joins the parts. Each `Lane` computes one hypothesis, with the stages `RowMac` and
`RowKronecker`. All lanes share the serial parts, which serve one lane in each cycle: `Motions`
before the lanes, `LinkForces` with the stage `LinkTrace` behind them, and `Mover` after a sweep.
"""

from .unit import RelaxUnit

__all__ = ["RelaxUnit"]
