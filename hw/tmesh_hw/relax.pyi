# Shows type checkers an old path, which tmesh.support.old_paths serves at run time.
from tmesh_robots.hw.relax import *
