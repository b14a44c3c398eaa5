"""`tmesh layout`: from an exported block to its routed and checked layout, through OpenROAD."""
