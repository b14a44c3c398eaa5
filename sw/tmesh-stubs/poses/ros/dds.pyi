from tmesh_robots.poses.ros.dds import *
