"""Metrics: the three kinds that services give to Prometheus."""

from collections.abc import Mapping
from typing import Any

from prometheus_client import Histogram
from prometheus_client import Metric as Metric
from prometheus_client.core import CounterMetricFamily, GaugeMetricFamily

BUCKETS_S = 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10, 30

Values = float | Mapping[Any, float]
"""One value or, for a metric with labels, a value for each value of the label, or each tuple of several labels."""


def gauge(name: str, description: str, values: Values, *labels: str) -> Metric:
    """A metric that rises and falls."""
    return _filled(GaugeMetricFamily(name, description, labels=labels), values)


def counter(name: str, description: str, values: Values, *labels: str) -> Metric:
    """A metric that only rises. Its name gets the suffix `_total`."""
    return _filled(CounterMetricFamily(name, description, labels=labels), values)


class Delays:
    """A histogram of times for which clients wait, in seconds."""

    def __init__(self, name: str, description: str) -> None:
        self._histogram = Histogram(name, description, registry=None, buckets=BUCKETS_S)
        self.observe = self._histogram.observe

    @property
    def metric(self) -> Metric:
        """Its present counts."""
        (family,) = self._histogram.collect()
        family.samples = [sample for sample in family.samples if not sample.name.endswith("_created")]
        return family


def _filled(family: GaugeMetricFamily | CounterMetricFamily, values: Values) -> Metric:
    for labels, value in values.items() if isinstance(values, Mapping) else [((), values)]:
        family.add_metric([labels] if isinstance(labels, str) else labels, value)
    return family
