from tmesh_legacy.resident.store import *
