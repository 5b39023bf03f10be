"""The cluster to which a process sends its jobs: that of its worker, or the one that `rk` would use."""

from __future__ import annotations

import os
from collections.abc import Mapping
from typing import Any

from raftkafka.client.connection.address import parse_bootstrap
from raftkafka.client.producer.blocking import BlockingProducer
from raftkafka.operations import cluster_variables

_of_worker: dict[str, Any] = {}
_producers: dict[object, BlockingProducer] = {}
"""By the source of their settings, so that a test may point the environment at a new cluster."""


def client_settings() -> dict[str, Any]:
    """`bootstrap_servers` and the TLS and login settings, for any client: `Producer(**client_settings())`.

    In `rk worker` and its child processes they are the worker's own. Elsewhere they come from RK_PROFILE, or from
    RK_BOOTSTRAP_SERVER and RK_COMMAND_CONFIG, as for `rk`.

    Raises:
        ConfigurationError: the variables contradict each other, or a profile or a key of the file is wrong.
        OSError: the file cannot be read.
    """
    if _of_worker:
        return dict(_of_worker)
    servers, properties = cluster_variables.resolve()
    if not properties:
        return {"bootstrap_servers": servers}
    from raftkafka.operations.client_properties.security import options_of

    return {"bootstrap_servers": servers, **options_of(properties)}


def shared_producer() -> BlockingProducer:
    """The process's producer with the `client_settings`, which also sends the jobs of tasks. Do not stop it."""
    source = "worker" if _of_worker else tuple(map(os.environ.get, cluster_variables.VARIABLES))
    if (producer := _producers.get(source)) is None:
        # If two threads race, the producer that loses has not connected yet.
        producer = _producers.setdefault(source, BlockingProducer(**client_settings()))
    return producer


def use_in_worker(settings: Mapping[str, Any]) -> None:
    """`rk worker` calls this before it imports the user's module, which may create clients at import time."""
    _of_worker.clear()
    _of_worker.update(settings)
    _producers.pop("worker", None)


def release_producers(servers: str) -> None:
    """Forget the producers of a test cluster that ends. Each stops once the program has dropped it too."""
    addresses = set(parse_bootstrap(servers))
    for source, producer in list(_producers.items()):
        if addresses.intersection(producer._bootstrap):
            _producers.pop(source, None)
