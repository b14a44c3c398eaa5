"""The host's driver of the tensor engine. It needs only a function that exchanges packets."""
