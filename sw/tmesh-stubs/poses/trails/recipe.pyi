from tmesh_robots.poses.trails.recipe import *
