"""Mediamesh: a live-streaming cluster with no centre."""

__version__ = "0.3.0.dev0"
