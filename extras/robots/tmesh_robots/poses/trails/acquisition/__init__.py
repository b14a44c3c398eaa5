"""Finds a map from a window of keyframes, without any earlier pose."""
