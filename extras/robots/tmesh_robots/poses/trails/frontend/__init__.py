"""The recorder, which reduces a robot's samples to the keyframes of its report."""
