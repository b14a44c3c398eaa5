"""The tensor core as the host sees it: numbers, commands, golden models, devices and the link."""
