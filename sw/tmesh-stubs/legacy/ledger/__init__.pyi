from tmesh_legacy.ledger import *
