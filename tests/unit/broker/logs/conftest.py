import pytest


@pytest.fixture(params=[False, True], ids=["text files", "state file"])
def has_state_file(request):
    """Runs a test with the text files, which an old directory keeps on a full disk, and with the state file."""
    if not request.param:
        request.getfixturevalue("text_files")
    return request.param
