from tmesh.core.tensor.golden.sweeps import *
