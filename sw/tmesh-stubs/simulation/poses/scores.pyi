from tmesh_robots.simulation.scores import *
