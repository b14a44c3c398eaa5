"""Turns the robots' reports into a factor graph."""
