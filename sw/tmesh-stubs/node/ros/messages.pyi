from tmesh.poses.ros.messages import *
