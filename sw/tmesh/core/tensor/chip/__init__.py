"""The unit of a real or simulated tensor engine.

`unit` hands each call to the driver of its commands: `streamer`, `sweeper`, `tiler` or `looper`.
`channel` cuts their records into packets.
"""
