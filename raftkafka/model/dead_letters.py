"""The headers of a dead letter (KIP-1191). Their values are text."""

from typing import Final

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
