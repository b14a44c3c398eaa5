from tmesh.core.tensor.golden.bounds import *
