"""A row of the table, and the short form for rows that send requests."""

from __future__ import annotations

import inspect
from collections.abc import Awaitable, Callable, Iterable
from dataclasses import dataclass
from functools import partial
from typing import Any

from benchmarks.stalls.links import breadth, demand
from benchmarks.stalls.scene import Scene
from raftkafka.wire.kafka.apis import VERSIONS


@dataclass(frozen=True, slots=True)
class Row:
    """`play` prepares, does its work inside `scene.measured()`, and checks the result.

    The node has the usual `contents` and those in `needs`, except `without`. The row destroys those in `spends`.
    """

    name: str
    play: Callable[[Scene], Awaitable[object]]
    covers: tuple[object, ...] = ()
    """API keys with their protocol, and names of background jobs."""
    needs: tuple[str, ...] = ()
    without: str | None = None
    spends: tuple[str, ...] = ()


def in_protocols(
    api: Any,
    play: Callable[[Scene, str], Awaitable[object]],
    variant: str = "",
    *,
    only: str = "",
    jobs: tuple[str, ...] = (),
    **row: Any,
) -> list[Row]:
    """A row for each protocol that has the API. `api` is a request class, or a `Kafka`."""
    offered = {"kafka": api.api_key in VERSIONS, "native": isinstance(api, type)}
    return [
        Row(
            f"{protocol} {api.__name__}{variant and ', '}{variant}",
            partial(_with_protocol, play, protocol),
            covers=((protocol, int(api.api_key)), *jobs),
            **row,
        )
        for protocol, is_offered in offered.items()
        if is_offered and only in ("", protocol)
    ]


def _with_protocol(play: Any, protocol: str, scene: Scene) -> Awaitable[object]:
    return play(scene, protocol)


class Kafka:
    """An API that only Kafka's protocol has."""

    def __init__(self, name: str, api_key: int) -> None:
        self.__name__ = name
        self.api_key = api_key


def job(name: str, play: Callable[[Scene], Awaitable[object]], *jobs: str, **row: Any) -> Row:
    """`jobs` are the names that the node gives to the tasks which do the work, if they differ from `name`."""
    return Row(f"job {name}", play, covers=jobs or (name,), **row)


def whole(scene: Scene) -> int:
    return scene.size


def all_but_one(scene: Scene) -> int:
    return scene.size - 1


def nothing(scene: Scene) -> int:
    return 0


def ask(
    api: Any,
    build: Callable[[Scene], Any],
    variant: str = "",
    *,
    items: Callable[[Scene], int] = whole,
    allowed: Iterable[int] = (),
    clients: int = 1,
    as_node: int | None = None,
    check: Callable[[Scene, list[Any]], object] | None = None,
    done: Callable[[Scene], Awaitable[object]] | None = None,
    **row: Any,
) -> list[Row]:
    """Rows in which each of `clients` connections sends what `build` returns: a request, or a list of them.

    The responses of a connection must have no error except `allowed`, hold `items` items, and pass `check`. `build` and
    `check` may be asynchronous. The measurement goes on until `done` is true.
    """

    async def play(scene: Scene, protocol: str) -> None:
        built = await _result(build(scene))
        requests = built if isinstance(built, list) else [built]
        demand(all(each.api_key == api.api_key for each in requests), "the row sends another API")
        links = [await scene.as_node(as_node)] if as_node else await scene.links(protocol, min(clients, scene.crowd))
        responses = await scene.measure([(link, requests) for link in links], allowed, done and partial(done, scene))
        found = breadth(responses[-len(requests) :])
        demand(found >= items(scene), f"the responses have {found} items instead of {items(scene)}")
        demand(check is None or await _result(check(scene, responses)), "the result is not the expected one")

    return in_protocols(api, play, variant, **row)


async def _result(value: Any) -> Any:
    return await value if inspect.isawaitable(value) else value
