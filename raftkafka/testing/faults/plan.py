"""The faults that a test has asked for. All nodes share one plan, so `times` counts across the cluster."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterator
from dataclasses import dataclass
from typing import Literal, Self

from raftkafka.model.api import Request
from raftkafka.model.errors import ErrorCode
from raftkafka.testing.errors import ClusterError, check_type
from raftkafka.testing.faults.rows import names_topics

Effect = Literal["fail", "delay", "hold"]


class Fault:
    """The handle that `fail`, `delay` and `hold` return. Used in a `with` statement, the fault ends with the block."""

    def __init__(self) -> None:
        self.hits = 0
        """The number of requests that the fault has affected."""
        self.cancelled = False

    def cancel(self) -> None:
        """End the fault. Any thread may call this."""
        self.cancelled = True

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *exception: object) -> None:
        self.cancel()


@dataclass(frozen=True, slots=True, kw_only=True)
class Rule:
    """One effect, and the requests that it applies to. None means no restriction."""

    effect: Effect
    api: type[Request]
    times: int | None = None
    topic: str | None = None
    client_id: str | None = None
    error: ErrorCode = ErrorCode.NONE
    delay_ms: float = 0

    def __post_init__(self) -> None:
        check_type("times", self.times, int | None)
        check_type("ms", self.delay_ms, int | float)
        check_type("topic", self.topic, str if self.effect == "hold" else str | None)
        check_type("client_id", self.client_id, str | None)
        if self.times is not None and self.times < 1:
            raise ClusterError(f"times is at least 1, or None for no limit, not {self.times}")
        if not self.delay_ms >= 0:
            raise ClusterError(f"a delay is at least 0 ms, not {self.delay_ms}")
        if self.topic is not None and not names_topics(self.api):
            raise ClusterError(f"{self.api.__name__} requests cannot be chosen by topic")

    def covers(self, topic: str | None) -> bool:
        return self.topic in (None, topic)

    def __str__(self) -> str:
        if self.effect == "hold":
            return f"holds {self.topic}"
        words = [
            f"{'rejects' if self.effect == 'fail' else 'delays'} {self.api.__name__}",
            self.topic and f"for {self.topic}",
            self.client_id and f"from {self.client_id}",
            f"with {self.error.name}" if self.effect == "fail" else f"by {self.delay_ms:g} ms",
            "" if self.times is None else f"(times={self.times})",
        ]
        return " ".join(filter(None, words))


class FaultPlan:
    """Rules apply in the order in which the test added them. `on_add` is called after each new one."""

    def __init__(self, on_add: Callable[[Rule], None] = lambda _: None) -> None:
        self._on_add = on_add
        self._rules: list[tuple[Rule, Fault]] = []

    def add(self, rule: Rule) -> Fault:
        fault = Fault()
        self._rules.append((rule, fault))
        self._on_add(rule)
        return fault

    def find(
        self, effect: Effect, api: type[Request], client_id: str, topics: Collection[str | None]
    ) -> tuple[Rule, Fault] | None:
        """The first rule that applies to a request. The caller counts the hit."""
        for rule, fault in self._active(api):
            if (
                rule.effect == effect
                and rule.client_id in (None, client_id)
                and (rule.topic is None or rule.topic in topics)
            ):
                return rule, fault
        return None

    def affects(self, api: type[Request]) -> bool:
        """Whether a rule may still apply to some request of this API."""
        return any(self._active(api))

    def _active(self, api: type[Request]) -> Iterator[tuple[Rule, Fault]]:
        for rule, fault in self._rules:
            if rule.api is api and not fault.cancelled and (rule.times is None or fault.hits < rule.times):
                yield rule, fault

    def release(self, topic: str) -> None:
        held = [
            fault for rule, fault in self._rules if (rule.effect, rule.topic) == ("hold", topic) and not fault.cancelled
        ]
        if not held:
            raise ClusterError(f"{topic} is not held")
        for fault in held:
            fault.cancel()

    def clear(self) -> None:
        for _, fault in self._rules:
            fault.cancel()
        self._rules.clear()
