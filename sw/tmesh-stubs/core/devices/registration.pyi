from tmesh.core.geometry.registration import *
