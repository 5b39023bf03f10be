"""Matches messages against a search. Layer 4, pure."""

from __future__ import annotations

from raftkafka.console.json_field import JsonField
from raftkafka.model.frozen import frozen
from raftkafka.record.iterate import Record


@frozen
class Filter:
    """Conditions are bytes; None matches everything. `search` ignores ASCII case."""

    search: bytes | None = None
    in_key: bool = True
    in_value: bool = True
    in_headers: bool = True
    key: bytes | None = None
    field: JsonField | None = None

    def wants(self, record: Record) -> bool:
        if self.key is not None and record.key != self.key:
            return False
        return self._has_text(record) and (self.field is None or self.field.is_in(record.value))

    def _has_text(self, record: Record) -> bool:
        text = self.search
        if text is None:
            return True
        if self.in_value and record.value is not None and text in record.value.lower():
            return True
        if self.in_key and record.key is not None and text in record.key.lower():
            return True
        return self.in_headers and any(
            text in name.lower().encode() or (value is not None and text in value.lower())
            for name, value in record.headers
        )
