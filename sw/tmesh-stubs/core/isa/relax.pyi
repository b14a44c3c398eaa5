from tmesh_robots.relax.commands import *
