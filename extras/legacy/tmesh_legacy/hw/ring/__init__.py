"""The eigensolver of arithmetic 1, whose matrices loop through a ring of CORDIC units.

`tmesh_hw.eigen.HermitianJacobi` builds it from `lane`. No other solver takes 8×8 matrices.
"""
