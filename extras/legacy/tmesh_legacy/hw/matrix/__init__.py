"""The standalone blocks on whole matrices, which those of the tensor engine replace."""
