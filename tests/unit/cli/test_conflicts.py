"""No option of any command is dropped silently."""

from __future__ import annotations

import shlex
from itertools import permutations

import click
import pytest

from raftkafka.cli.commands import root
from raftkafka.cli.conflicts import EXCLUSIVE, NEEDLESS
from raftkafka.cli.main import main
from raftkafka.cli.spelling import in_our_words
from raftkafka.operations.terminal import session
from tests.support.command_lines.command_tree import commands
from tests.support.rk_in_process import rk_in_process

COMMANDS = dict(commands(root))


@pytest.fixture
def no_requests(monkeypatch, tmp_path):
    """A command runs up to its first request."""

    def interrupt(coroutine, **_):
        coroutine.close()
        raise KeyboardInterrupt

    monkeypatch.setattr(session, "run", interrupt)
    monkeypatch.chdir(tmp_path)
    (tmp_path / "node").write_text("node.id=1\nlog.dirs=data\nlisteners=PLAINTEXT://127.0.0.1:19092\n")


@pytest.mark.long
@pytest.mark.parametrize("path", COMMANDS, ids=" ".join)
def test_a_second_value_is_kept_or_refused(path):
    options = [each for each in COMMANDS[path].params if isinstance(each, click.Option)]
    for option in options:
        name = option.opts[0]
        same = [*path, *([name] if option.is_flag else [name, "1"]) * 2]
        assert in_our_words(same, root) == same
        different = [*path, name, "1", f"{name}=2"]
        if option.multiple:
            assert in_our_words(different, root) == different
        elif not option.is_flag:
            with pytest.raises(click.UsageError, match=f"{name} takes one value, but got '1' and '2'"):
                in_our_words(different, root)
    flags = [(each.name, name) for each in options if each.is_flag for name in (each.opts[0], *each.secondary_opts)]
    for (target, one), (other_target, other) in permutations(flags, 2):
        if target == other_target:
            with pytest.raises(click.UsageError, match=f"choose one of {one} and {other}"):
                in_our_words([*path, one, other], root)


def test_the_tables_name_options_that_exist():
    for prefix, pairs in [*EXCLUSIVE.items(), *NEEDLESS.items()]:
        meant = [command for path, command in COMMANDS.items() if " ".join(("rk", *path)).startswith(prefix)]
        names = {name for command in meant for each in command.params for name in each.opts + each.secondary_opts}
        assert {word.partition("=")[0] for pair in pairs for word in pair} <= names


@pytest.mark.parametrize(
    ("line", "message"),
    [
        ("topic create t --replicas 1 --replication-factor 3", "takes one value"),
        ("-- topic -- create t --partitions 1 --partitions 3", "takes one value"),
        ("group remove-members --group a --group b", "takes one value"),
        ("config set a=b --group --validate-only", "--group needs a value"),
        ("link alter old --groups", "--groups needs a value"),
        ("link alter old --groups '' --groups a", "cannot be combined"),
        ("topic delete --topic=-a --frob", "--frob"),
        ("topic create t --config a=1 --config 'a =2'", "a is given twice"),
        ("config set --user u producer_byte_rate=1 producer_byte_rate=2", "given twice"),
        ("config set --topic t a+=1 a-=1", "a is given twice"),
        ("lint node --fix --address 1=a --address 1=b", "1 is given twice"),
        ("lint node --fix --certs c --trusted-network", "choose one"),
        ("group reset-offsets g --topic t --all-topics --to-latest", "choose one"),
        ("group reset-offsets g --topic t --to-latest --json --export", "choose one"),
        ("schema compatibility s --set NONE --reset", "choose one"),
        ("up --no-schema-registry --schema-registry-port 8081", "choose one"),
        ("consume t --json --format offset", "choose one"),
        ("consume t --template x --format value", "choose one"),
        ("user list --server-properties node --command-config node", "choose one"),
    ],
)
def test_a_conflict_is_wrong_usage(no_requests, line, message):
    code, _, said = rk_in_process(*shlex.split(line))
    assert (code, said.count("\n")) == (2, 1)
    assert message in said


@pytest.mark.parametrize(
    ("line", "message"),
    [
        ("link promote old --force --quiet-ms 5", "--quiet-ms has no effect"),
        ("transaction abort id --force", "--force has no effect"),
        ("config describe --all", "--all has no effect"),
        ("lint node --fix --dry-run --address 7=a", "no effect for node 7"),
        ("lint node --fix --dry-run --secret-file s", "--secret-file has no effect"),
        ("lint node --fix --dry-run --certs c", "--certs has no effect"),
        ("log dump 00000000000000000000.index --offset 3", "only to .log files"),
        ("config set --user user:a producer_byte_rate=1", "logs in as 'user:a'"),
        ("acl deny read --user user:a --topic t", "logs in as 'user:a'"),
        ("acl deny read --user a,b --topic t", "is one name"),
        ("acl deny read --user a --group hr*", "not a wildcard"),
    ],
)
def test_an_option_without_the_expected_effect_is_reported(no_requests, line, message):
    code, _, said = rk_in_process(*shlex.split(line))
    assert code != 2
    assert message in said


def test_a_name_that_looks_like_an_option_stays_a_name():
    typed = ["group", "remove-members", "m", "--group=--all", "--json"]
    assert in_our_words(typed, root)[2:] == ["--json", "--", "--all", "m"]


@pytest.mark.parametrize(("port", "message"), [(19092, "has no cluster.secret.file"), (19094, "choose one of them")])
def test_the_servers_must_name_the_node_whose_settings_are_used(tmp_path, capsys, port, message):
    file = tmp_path / "node"
    file.write_text(f"node.id=1\nlog.dirs={tmp_path}\nlisteners=PLAINTEXT://127.0.0.1:19092\n")
    assert main(["user", "list", f"--server-properties={file}", f"--bootstrap-server=localhost:{port}"]) == 1
    assert message in capsys.readouterr().err


def test_a_login_as_a_node_needs_no_file_that_the_client_properties_name(tmp_path, capsys, monkeypatch):
    file, client = tmp_path / "node", tmp_path / "client"
    file.write_text(f"node.id=1\nlog.dirs={tmp_path}\nlisteners=PLAINTEXT://127.0.0.1:19092\n")
    client.write_text(f"security.protocol=SSL\nssl.ca.location={tmp_path}/missing.pem\n")
    monkeypatch.setenv("RK_COMMAND_CONFIG", str(client))
    assert main(["user", "list", f"--server-properties={file}"]) == 1
    assert "has no cluster.secret.file" in capsys.readouterr().err
