"""Kafka has one code for every refused update of a feature."""

from __future__ import annotations

import pytest

from raftkafka.model.api.features import UpdateFeaturesResponse
from raftkafka.model.errors import ErrorCode
from tests.support.protocol.kafka_frames import answered, received
from tests.support.protocol.kafka_messages import REQUESTS, built


@pytest.mark.parametrize("version", [0, 1, 2])
@pytest.mark.parametrize("code", [ErrorCode.INVALID_REQUEST, ErrorCode.FEATURE_UPDATE_FAILED])
def test_a_refusal_is_invalid_update_version(version, code):
    update = {"feature": "no.such", "max_version_level": 1, "allow_downgrade": False, "upgrade_type": 1}
    server, incoming = received(built(REQUESTS[57], version, timeout_ms=1, feature_updates=[update]))
    response = answered(server, incoming, UpdateFeaturesResponse(error_code=code, error_message="why", level=1))
    assert (response.error_code, response.error_message) == (ErrorCode.INVALID_UPDATE_VERSION, "why")
