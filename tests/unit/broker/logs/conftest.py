from unittest.mock import AsyncMock

import pytest

from raftkafka.broker.logs.log_dir import OpenLogDir


@pytest.fixture(params=[False, True], ids=["text files", "state file"])
def has_state_file(request, monkeypatch):
    """Runs a test with the text files, which an old directory keeps on a full disk, and with the state file."""
    if not request.param:
        monkeypatch.setattr(OpenLogDir, "begin_state_file", AsyncMock())
    return request.param
