"""Plays four robots' software with real ROS 2, and records what each hears on its own /tf.

It runs in ROS2_PYTHON. The first argument is a JSON file with rows of time, robot, target and
numbers, and the second gets the records. Even robots publish TF, and odd ones `Odometry`.
"""

import json
import sys
import time
from functools import cache, partial
from pathlib import Path

import rclpy
from geometry_msgs.msg import PoseWithCovarianceStamped, Quaternion, TransformStamped
from nav_msgs.msg import Odometry
from rclpy.executors import SingleThreadedExecutor
from rclpy.time import Time
from sensor_msgs.msg import Range
from tf2_msgs.msg import TFMessage

rclpy.init()
node, executor = rclpy.create_node("robots"), SingleThreadedExecutor()
executor.add_node(node)
find_publisher = cache(partial(node.create_publisher, qos_profile=100))
records = {"transforms": [], "poses": []}


def read_time(header):
    return header.stamp.sec + header.stamp.nanosec / 1e9 - start


def hear_transforms(robot, message):
    for each in message.transforms:
        shift, frames = each.transform.translation, [each.header.frame_id, each.child_frame_id]
        times = [time.time() - start, read_time(each.header)]
        records["transforms"].append([robot, *frames, *times, shift.x, shift.y])


def hear_pose(message):
    records["poses"].append([message.header.frame_id, *message.pose.covariance.tolist()])


def publish(seconds, robot, target, numbers):
    if target:
        topic, message = f"/uwb/n_{robot}/n_{target}", Range(range=numbers[0])
    elif robot % 2:
        topic, message = f"/robot{robot}/odom", Odometry(child_frame_id="base_link")
        message.pose.pose.position.x, message.pose.pose.position.y = numbers[:2]
        message.pose.pose.orientation = Quaternion(z=numbers[2], w=numbers[3])
    else:
        topic, message = f"/robot{robot}/tf", TransformStamped(child_frame_id="base_link")
        message.transform.translation.x, message.transform.translation.y = numbers[:2]
        message.transform.rotation = Quaternion(z=numbers[2], w=numbers[3])
    message.header.stamp = Time(seconds=start + seconds).to_msg()
    message.header.frame_id = "uwb" if target else "odom"
    if isinstance(message, TransformStamped):
        message = TFMessage(transforms=[message])
    find_publisher(type(message), topic).publish(message)


for number in range(4):
    node.create_subscription(TFMessage, f"/robot{number}/tf", partial(hear_transforms, number), 100)
node.create_subscription(PoseWithCovarianceStamped, "/r0/where/robot1/pose", hear_pose, 100)
rows = json.loads(Path(sys.argv[1]).read_text())
start = time.time() + 1
for row in rows:
    while (wait := start + row[0] - time.time()) > 0:
        executor.spin_once(timeout_sec=wait)
    publish(*row)
Path(sys.argv[2]).write_text(json.dumps(records))
