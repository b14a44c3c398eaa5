"""The bridge between a node and ROS 2. It needs the extra `ros`; see extras/robots/docs/ros.md."""
