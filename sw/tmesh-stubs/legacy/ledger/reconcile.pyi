from tmesh_legacy.ledger.reconcile import *
