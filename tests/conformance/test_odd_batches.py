"""The error codes that the tests expect for odd batches are those of Apache Kafka."""

import pytest

from tests.support.apache_kafka import MISSING, ApacheKafka
from tests.support.protocol.odd_produce import unexpected_codes

pytestmark = [pytest.mark.nightly, pytest.mark.skipif(MISSING is not None, reason=MISSING or "")]


@pytest.mark.timeout(300)
def test_apache_kafka_answers_as_the_table_says(tmp_path):
    kafka = ApacheKafka(tmp_path / "kafka")
    with kafka.running():
        assert unexpected_codes(kafka.bootstrap) == []
