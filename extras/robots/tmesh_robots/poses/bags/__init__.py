"""Reads recordings of ROS 1 and ROS 2. Only a bag loads `rosbags`, which decodes the messages.

`files` finds and opens the files. `containers` or `database` walks them, `compression` unpacks
them, and `decoding` turns bytes into messages. `recordings` joins those into streams.

`topics` chooses among the streams. `replay` collects their evidence for each instant, by `messages`
or by `transforms`. `trails` collects a log of trails, with the help of `robots` and `radios`.
"""
