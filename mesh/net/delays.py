"""Delays: histograms of the times for which clients wait, for Prometheus."""

from prometheus_client import Histogram

BUCKETS_S = 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10, 30


def delays(name: str, description: str) -> Histogram:
    """The histogram mesh_NAME_seconds. It belongs to its maker, and `mesh.net.admin.metrics` collects it."""
    return Histogram(f"mesh_{name}_seconds", description, registry=None, buckets=BUCKETS_S)
