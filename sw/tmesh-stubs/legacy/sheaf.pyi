from tmesh_legacy.sheaf import *
