from tmesh.core.relax.commands import *
