from tmesh_legacy.rounds.adversaries import *
