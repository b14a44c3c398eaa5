from tmesh_legacy.rounds import *
