from tmesh.core.relax.records import *
