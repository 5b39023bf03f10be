"""Keeps the names of hidden topics out of error messages.

A request may name a topic by its id, and the ACLs may allow its operation but deny DESCRIBE. Invariant: such a client
gets the code of an error, but not its text, which may have the topic's name or the path of its files.
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace
from typing import Any, Final

from raftkafka.model.errors import ErrorCode
from raftkafka.model.ids import TopicId
from raftkafka.model.slices import sliced_rows

_CODE_OF: Final = {
    "error_message": "error_code",
    "acknowledge_error_message": "acknowledge_error_code",
    "bad_records": "error_code",
}
"""The fields that explain an error, and the field of that error's code."""


def without_texts[T](answer: T) -> T:
    """The response or row without the explanations of its errors. That of a missing right names nothing, and stays."""
    texts = {
        text: None
        for text, code in _CODE_OF.items()
        if getattr(answer, text, None) and getattr(answer, code) is not ErrorCode.TOPIC_AUTHORIZATION_FAILED
    }
    return replace(answer, **texts) if texts else answer  # type: ignore[type-var]


def without_hidden_names(is_hidden: Callable[[TopicId], bool], response: Any) -> Any:
    """For a response whose `partitions` name their topics by id. May pause."""
    if not any(is_hidden(row.topic_id) for row in sliced_rows(response.partitions)):
        return response
    rows = [without_texts(row) if is_hidden(row.topic_id) else row for row in sliced_rows(response.partitions)]
    return replace(response, partitions=tuple(rows))
