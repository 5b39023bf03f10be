"""`request_percentage` counts the time of a client's own work, and not what others do during its pauses."""

from __future__ import annotations

import contextvars
from types import SimpleNamespace

import pytest

from raftkafka.handlers.requests.client_quotas import ClientQuotas
from raftkafka.metadata.image import QuotaEntity
from raftkafka.metadata.quotas import NO_NAME, REQUEST_PERCENTAGE
from raftkafka.model.context import RequestContext
from raftkafka.model.slices import PAUSE, pause
from raftkafka.ports.probe import NullProbe


@pytest.mark.parametrize(("own_s", "others_s", "is_throttled"), [(0.001, 5.0, False), (5.0, 0.001, True)])
def test_only_the_own_time_counts(own_s, others_s, is_throttled):
    image = SimpleNamespace(client_quotas={QuotaEntity(NO_NAME, "app"): {REQUEST_PERCENTAGE: 1.0}})
    store, spent = SimpleNamespace(image=image, subscribe=lambda _: None), []
    quotas = ClientQuotas(store=store, probe=NullProbe(), now=lambda: sum(spent), window_num=11, window_size_s=1.0)
    context = RequestContext(listener="PLAINTEXT", client_address="test", client_id="app")

    def work(_):
        pause()
        spent.append(own_s)

    sliced = contextvars.copy_context()
    sliced.run(PAUSE.set, lambda: spent.append(others_s))
    sliced.run(quotas.timed, context, work, None)
    assert (spent, context.throttled_s > 0) == ([others_s, own_s], is_throttled)
