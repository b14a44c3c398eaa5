from tmesh_legacy.rounds.agent import *
