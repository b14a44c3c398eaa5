from tmesh_robots.simulation.flights import *
