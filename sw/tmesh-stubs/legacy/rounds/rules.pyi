from tmesh_legacy.rounds.rules import *
