from tmesh.core.relax.golden.relax import *
