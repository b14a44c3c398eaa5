from tmesh.core.tensor.golden.reference import *
