from tmesh.core.isa.relax_records import *
