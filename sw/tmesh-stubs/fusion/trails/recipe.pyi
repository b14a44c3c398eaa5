from tmesh.poses.trails.recipe import *
