"""The rules by which ROS messages become measurements, for `tmesh ros` and for bags alike.

A message is any object with the fields of its type. No module here does I/O.
"""
