from tmesh.core.tensor.golden.fixed import *
