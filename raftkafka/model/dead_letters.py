"""Dead letters (KIP-1191): the configs that choose their topic, and their headers, whose values are text."""

from collections.abc import Mapping
from typing import Final

NAME_CONFIG: Final = "errors.deadletterqueue.topic.name"
"""The group config that names the topic."""
TAKES_CONFIG: Final = "errors.deadletterqueue.group.enable"
"""The topic config that lets the brokers write letters there."""
PREFIX_CONFIG: Final = "errors.deadletterqueue.topic.name.prefix"
CREATES_CONFIG: Final = "errors.deadletterqueue.auto.create.topics.enable"

PREFIX: Final = "__dlq.errors."
TOPIC: Final = f"{PREFIX}topic"
PARTITION: Final = f"{PREFIX}partition"
OFFSET: Final = f"{PREFIX}offset"
GROUP: Final = f"{PREFIX}group"
DELIVERY_COUNT: Final = f"{PREFIX}delivery.count"
MESSAGE: Final = f"{PREFIX}message"
TOPIC_ID: Final = f"{PREFIX}topic.id"
"""A raftkafka extension, in hexadecimal. The offset names another record once the topic is deleted and created again."""
ERROR_TYPE: Final = f"{PREFIX}exception.class.name"
ERROR_TEXT: Final = f"{PREFIX}exception.message"
"""raftkafka extensions, named like the headers of Kafka Connect. A letter has both if the worker has said why the last
attempt failed, and the same leader writes the letter."""
OMITTED: Final = f"{PREFIX}omitted"
"""A raftkafka extension. It says why the letter lacks the key and value, and is absent if the letter has them."""


def takes_letters(configs: Mapping[str, str]) -> bool:
    return configs.get(TAKES_CONFIG, "").strip().lower() == "true"


def why_not_allowed(name: str, configs: Mapping[str, str] | None, *, prefix: str) -> str | None:
    """Why the brokers may not write letters to this topic, or None. Without its `configs`, only the name is judged."""
    if not name.startswith(prefix):
        return f"the name {name} does not begin with {prefix} ({PREFIX_CONFIG})"
    if configs is not None and not takes_letters(configs):
        return f"the topic {name} lacks the config {TAKES_CONFIG}=true"
    return None


def why_not_for_letters(name: str, configs: Mapping[str, str] | None, *, prefix: str) -> str | None:
    """As `why_not_allowed`, and also for a topic that would refuse or lose some letters."""
    if configs is not None and "compact" in configs.get("cleanup.policy", ""):
        return f"the topic {name} is compacted, so it refuses letters without a key and keeps only the last of each key"
    return why_not_allowed(name, configs, prefix=prefix)
