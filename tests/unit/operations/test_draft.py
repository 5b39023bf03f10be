"""A repaired file keeps its values, in whatever encoding it was saved."""

import pytest

from raftkafka.operations.repair.draft import Draft


@pytest.mark.parametrize("comment", [b"", b"# \xe9\n"])
@pytest.mark.parametrize("encoding", ["utf-8", "latin-1"])
def test_a_moved_value_keeps_its_characters(encoding, comment):
    draft = Draft("server.properties", "log.dir=/données\n".encode(encoding) + comment)
    draft.put("log.dirs", draft.value("log.dir"), "its other name")
    repaired = Draft("server.properties", draft.content)
    assert (repaired.value("log.dir"), repaired.value("log.dirs")) == ("/données", "/données")


def test_a_file_with_a_stray_byte_keeps_its_other_comments():
    start = "# Größe\nlog.dirs=/données\n".encode()
    assert Draft("server.properties", start + b"# \xe9\n").content == start + "# é\n".encode()
