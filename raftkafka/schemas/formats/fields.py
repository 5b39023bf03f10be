"""The field filter for values that are too large for an event loop. Layer 4."""

from raftkafka.schemas.json_field import JsonField


def is_in(steps: list[str | int], wanted: str | None, value: str | bytes) -> bool | None:
    return JsonField(steps=tuple(steps), wanted=wanted).is_in(value)
