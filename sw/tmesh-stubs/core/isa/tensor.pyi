from tmesh.core.tensor.commands import *
