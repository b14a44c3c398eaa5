#!/bin/sh
# Makes a venv with ROS 2 Kilted in the folder $1, for ROS2_PYTHON=$1/bin/python. It needs g++.
# The wheels are a third party's, and lack tf2_msgs, so their generators build that package.
set -eu
python3 -m venv "$1"
venv=$(cd "$1" && pwd)
"$venv/bin/pip" install -q ros-rclpy==9.1.2 ros-rmw-fastrtps-cpp==9.3.3 ros-nav-msgs==5.5.1 \
    ros-sensor-msgs==5.5.1 'empy<4' catkin_pkg
find_path() { "$venv/bin/python" -c "import sysconfig; print(sysconfig.get_path('$1'))"; }
package=$(find_path purelib)/tf2_msgs

build=$(mktemp -d)
trap 'rm -rf "$build"' EXIT
cd "$build"
mkdir -p tf2_msgs/msg
echo 'geometry_msgs/TransformStamped[] transforms' > tf2_msgs/msg/TFMessage.msg
AMENT_PREFIX_PATH=$venv "$venv/bin/rosidl" generate -o out -I "$venv/share" \
    tf2_msgs tf2_msgs:msg/TFMessage.msg > log 2>&1 || { cat log; exit 1; }
cp -r out/c/msg out/fastrtps_c/msg out/introspection_c/msg tf2_msgs

flags="-w -shared -fPIC -I. -I$venv/include -I$(find_path include) -L$venv/lib"
flags="$flags -I$("$venv/bin/python" -c 'import numpy; print(numpy.get_include())')"
for folder in "$venv"/include/*/; do flags="$flags -I$folder"; done
library() { echo "$venv/lib/libtf2_msgs__rosidl_$1.so"; }
uses() { echo "-ltf2_msgs__rosidl_generator_c -lgeometry_msgs__rosidl_$1"; }
source=tf2_msgs/msg/detail/tf_message_

gcc $flags -o "$(library generator_c)" "$source"_functions.c "$source"_description.c \
    -lgeometry_msgs__rosidl_generator_c -lstd_msgs__rosidl_generator_c \
    -lbuiltin_interfaces__rosidl_generator_c -lrcutils
gcc $flags -o "$(library typesupport_introspection_c)" "$source"_type_support.c \
    $(uses typesupport_introspection_c) -lrosidl_typesupport_introspection_c
g++ $flags -o "$(library typesupport_fastrtps_c)" "$source"_type_support_c.cpp \
    $(uses typesupport_fastrtps_c) -lrosidl_typesupport_fastrtps_c -lfastcdr
g++ $flags -o "$(library typesupport_c)" tf2_msgs/msg/tf_message__type_support.cpp \
    $(uses typesupport_c) -lrosidl_typesupport_c
mkdir -p "$package"
cp -r out/py/msg "$package"
touch "$package/__init__.py"
gcc $flags -o "$package/tf2_msgs_s__rosidl_typesupport_c.so" out/py/msg/_tf_message_s.c \
    out/py/_tf2_msgs_s.ep.rosidl_typesupport_c.c -ltf2_msgs__rosidl_typesupport_c $(uses generator_py)
"$venv/bin/python" -c 'from tf2_msgs.msg import TFMessage; TFMessage.__import_type_support__()'
