"""Reads JSON input files of commands and scripts, including Windows encodings."""

from __future__ import annotations

from collections.abc import Callable

from raftkafka._input_files import Limit, parse_list, read_argument
from raftkafka.model.errors import RaftKafkaError
from raftkafka.model.escaping import abridged
from raftkafka.model.text_files import decode
from raftkafka.operations.text_formats.reassignments import FormatError


def read[Content](path: str, parse: Callable[[str], Content]) -> Content:
    """Apply `parse` to the file, or to stdin for `-`.

    Raises:
        OSError: the file cannot be opened, or exceeds a limit.
        RaftKafkaError: the content is invalid; the message starts with the file name.
    """
    return parse_list(path, lambda content: _parsed(path, content, parse))


def read_text(path: str, limit: Limit) -> str:
    """The text of a file that another program parses. Raises as `read` does."""
    return _parsed(path, read_argument(path, limit), str)


def _parsed[Content](path: str, content: bytes, parse: Callable[[str], Content]) -> Content:
    try:
        file = decode(content)
        if (number := file.first_foreign_line()) is not None:
            raise ValueError(f"line {number} is not in UTF-8: save the file as UTF-8")
        return parse(file.text)
    except (FormatError, ValueError) as error:
        raise RaftKafkaError(f"{path}: {abridged(str(error))}") from error
