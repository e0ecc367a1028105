"""Percentiles of an event that is too short to give enough samples at once."""
import statistics
from collections.abc import Callable, Mapping
from typing import Any

SAMPLES_MIN = 1000  # for a p99


def repeated(event: Callable[[], Mapping[str, Any]]) -> dict[str, float]:
    """`event` returns loadgen's result. It is repeated, because a longer window would dilute its effect."""
    rates, latencies = list[float](), list[float]()
    while len(latencies) < SAMPLES_MIN:
        result = event()
        if not result["latencies_us"]:
            raise RuntimeError(f"no request has completed: {result}")
        rates.append(result["per_second"])
        latencies += result["latencies_us"]
    percentiles = statistics.quantiles(latencies, n=100, method="inclusive")
    return {"per_second": statistics.mean(rates), "p50_ms": percentiles[49] / 1000, "p99_ms": percentiles[98] / 1000}
