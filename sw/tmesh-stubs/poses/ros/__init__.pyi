from tmesh_robots.poses.ros import *
