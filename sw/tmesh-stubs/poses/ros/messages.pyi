from tmesh_robots.poses.ros.messages import *
