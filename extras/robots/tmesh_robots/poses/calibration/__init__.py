"""Estimates the noise of trails without truth. extras/robots/docs/logs.md explains the method.

`graph` builds a factor graph from windows of a tracked log, and `likelihood` finds the noise that
explains its residuals best. Both run offline and in floating point, so no vote may depend on them.
"""
