"""The table of requests, which is derived from their classes."""

import pytest

from raftkafka.model import api
from raftkafka.model.api.fetch import Fetch
from raftkafka.model.api.produce import Produce
from raftkafka.model.errors import InvariantViolationError


def test_two_requests_cannot_share_an_api_key(monkeypatch):
    monkeypatch.setattr(Fetch, "api_key", Produce.api_key)
    with pytest.raises(InvariantViolationError, match="Fetch and Produce both have the API key 0"):
        api.requests.__wrapped__()
