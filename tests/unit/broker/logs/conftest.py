import pytest

from raftkafka.broker.logs import log_dirs


@pytest.fixture(params=[False, True], ids=["text files", "state file"])
def has_state_file(request, monkeypatch):
    """Runs a test with the files from below feature level 14, and with the state file."""
    if request.param:
        monkeypatch.setattr(log_dirs, "LOG_STATE", 1)
    return request.param
