"""Reads, checks and rounds a call's operands, and converts its results, alike for all devices."""
