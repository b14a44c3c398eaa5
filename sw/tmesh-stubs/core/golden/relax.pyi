from tmesh_robots.relax.golden.relax import *
