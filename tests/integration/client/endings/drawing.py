"""Draws the programs that `generated.py` runs."""

from __future__ import annotations

from dataclasses import dataclass
from random import Random

from tests.integration.client.endings.generated import DELIVERIES

SENDS = (
    "unawaited",
    "awaited",
    "in a task without context",
    "in to_thread",
    "in an executor",
    "in a thread that blocks the loop",
    "beside the transaction",
)
COMMITS = ("plain", "plain", "shielded", "in a task", "in a thread", "of offsets")
DEPTH_MAX = 3


@dataclass
class Program:
    name: str
    """Its group, its transactional id, and the key of its bills."""
    reads: str
    size: int
    concurrency: int
    breaks_at: int | None
    auto_commit_ms: int | None
    commits_periodically: bool
    transactions: str
    stops_producers_first: bool
    body: list
    """The steps for each delivery."""
    around: list
    """The steps of the main loop, one of which reads."""


class _Drawing:
    def __init__(self, random: Random) -> None:
        self.random = random
        self.reads = random.choice(["run", "run", "run in threads", "batch", "batch", "async for", "async for"])
        self.transactions = random.choice(["none", "none", "own", "own", "spanning"])

    def program(self, name: str) -> Program:
        random = self.random
        body = [self.send(), *self.steps(0, is_in_transaction=False)]
        random.shuffle(body)
        if self.transactions == "spanning":
            body.insert(random.randint(0, len(body)), ["end_spanning", [self.moment(), self.moment()], self.moment()])
        handler = random.choice([None, *[self.commits()] * 5])
        return Program(
            name=name,
            reads=self.reads,
            size=random.randint(1, 3),
            concurrency=1 if self.transactions == "spanning" else random.randint(1, 2),
            breaks_at=random.choice([None, self.moment()]),
            auto_commit_ms=random.choice([None, None, 1, 60_000]),
            commits_periodically=random.random() < 0.15,
            transactions=self.transactions,
            stops_producers_first=random.random() < 0.5,
            body=body,
            around=[["attempt", [["read"], *self.commits()], handler, False, self.commits()], ["look"]],
        )

    def moment(self) -> int:
        return self.random.randrange(DELIVERIES)

    def send(self) -> list:
        return ["send", self.random.choice(SENDS), self.moment() if self.random.random() < 0.25 else None]

    def commits(self) -> list:
        return [["commit", self.random.choice(COMMITS)]] * (self.random.random() < 0.3)

    def steps(self, depth: int, *, is_in_transaction: bool, least: int = 1) -> list:
        count = self.random.randint(least, DEPTH_MAX + 1 - depth)
        return [self.step(depth + 1, is_in_transaction=is_in_transaction) for _ in range(count)]

    def step(self, depth: int, *, is_in_transaction: bool) -> list:
        random, may_nest = self.random, depth < DEPTH_MAX
        weights = {
            "send": 3,
            "fail": 3,
            "commit": 2,
            "look": 1,
            "send_positions": 2 * (is_in_transaction or self.transactions == "spanning"),
            "attempt": 4 * may_nest,
            "transaction": 6 * (may_nest and self.transactions == "own" and not is_in_transaction),
        }

        def inner(least: int = 0) -> list:
            return self.steps(depth, is_in_transaction=is_in_transaction, least=least)

        match name := random.choices(list(weights), list(weights.values()))[0]:
            case "send":
                return self.send()
            case "fail":
                # The steps of a handler in a thread run in a task of their own, which nothing would stop.
                endings = [] if self.reads == "run in threads" else ["exit", "cancellation"]
                return [name, self.moment(), random.choice([*["error"] * 8, *endings])]
            case "commit":
                return [name, random.choice(COMMITS)]
            case "attempt":
                return [name, inner(1), random.choice([None, inner(), inner()]), random.random() < 0.3, inner()]
            case "transaction":
                positions = [["send_positions"]] * (random.random() < 0.5)
                return [name, [self.send(), *positions, *self.steps(depth, is_in_transaction=True)]]
        return [name]


def draw(seed: int, count: int) -> list[Program]:
    return [_Drawing(Random(f"{seed} {number}")).program(f"program-{number}") for number in range(count)]
