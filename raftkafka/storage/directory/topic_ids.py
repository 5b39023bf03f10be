"""Topic ids as text, as Kafka writes them into files and shows them in tools.

Pure.
"""

from __future__ import annotations

import base64

from raftkafka.model.ids import TopicId


def encode_topic_id(topic_id: TopicId) -> str:
    """Kafka's text form of a UUID: base64url without padding, 22 characters."""
    return base64.urlsafe_b64encode(topic_id).rstrip(b"=").decode("ascii")


def decode_topic_id(text: str) -> TopicId | None:
    """The 16 bytes of `encode_topic_id`; None for anything else."""
    try:
        raw = base64.b64decode(text, altchars=b"-_", padded=False, ignorechars=b"")
    except ValueError:
        return None
    return TopicId(raw) if len(raw) == 16 else None
