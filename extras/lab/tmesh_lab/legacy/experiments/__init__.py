"""The measurements behind the unlisted commands."""
