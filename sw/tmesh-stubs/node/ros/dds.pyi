from tmesh.poses.ros.dds import *
