"""The commands and reports of the application: logs of trails, maps, missions and ROS 2."""
