"""Arrays that are encoded once per version for all the responses that hold them (`model.shared`). Layer 2."""

from __future__ import annotations

from dataclasses import replace
from typing import Any

from raftkafka.model.kafka_types import FlexibleWriter, Writer
from raftkafka.model.shared import Shared, map_once
from raftkafka.model.slices import sliced
from raftkafka.wire.kafka.layout import Form, Kind, Read, Write, array


def shared_array(of: Kind, *, nullable: bool = False) -> Kind:
    """As `array`, but a `Shared` value is encoded only once. A client decodes equal arrays of one response once."""
    plain = array(of, nullable=nullable)

    def reader(form: Form) -> Read:
        read = plain.reader(form)
        return (lambda given: given.shared(read)) if form.as_dicts else read

    def writer(form: Form) -> Write:
        write_one = of.writer(form)
        new_writer = FlexibleWriter if form.flexible else Writer

        def encoded(value: Any) -> bytes:
            out = new_writer()
            write_one(out, value)
            return out.done()

        def write(out: Writer, values: Any) -> None:
            out.count(None if values is None else len(values))
            if type(values) is Shared:
                out.raw(map_once(values.memo, encoded, values, encoded, b"".join))
            else:
                for value in sliced(values or ()):
                    write_one(out, value)
                    out.mark()

        return write

    return replace(plain, reader=reader, writer=writer)
