"""JAAS values and files. tests/conformance/test_jaas_syntax.py compares the same parser with Java's."""

import pytest

from raftkafka.model.errors import ConfigurationError
from raftkafka.settings.files.java_options import jaas_path, system_properties
from raftkafka.settings.security import jaas

FILE = '// für alle\nKafkaServer {\n  Plain required\n  user_ann="grün"\n  user_bob="${bob}";\n};\nEmpty { };\n'


@pytest.mark.parametrize(
    ("text", "options"),
    [
        ("M required user_a='blue heron';", {"user_a": "blue heron"}),
        ('M REQUIRED /* sales */ "user_a@b.c" = "x"; // end', {"user_a@b.c": "x"}),
        (r'M optional a="\t\101\"\\\q" a2=word.1;', {"a": '\tA"\\q', "a2": "word.1"}),
        ('M required a="1" a="2";', {"a": "2"}),
        ('M required a="${b}";', {"a": "${b}"}),
    ],
)
def test_a_value_has_the_syntax_of_java(text, options):
    assert jaas.parse_value(text).options == options


@pytest.mark.parametrize(
    ("text", "options"),
    [
        ('M required a="x"', {"a": "x"}),
        ("M required a=1234 b=p@ss/word;", {"a": "1234", "b": "p@ss/word"}),
        ('M required a="x"\xa0b="y";', {"a": "x", "b": "y"}),
    ],
)
def test_a_value_that_only_earlier_releases_accept_keeps_its_meaning(text, options):
    with pytest.raises(ValueError, match=r"login module|no-break space"):
        jaas.parse_strictly(text)
    assert jaas.parse_value(text).options == options
    assert jaas.changed_options(text) == ()


def test_single_quotes_do_not_become_part_of_a_value_when_the_semicolon_is_missing():
    assert jaas.parse_value("M required a='x' b=it's").options == {"a": "x", "b": "it's"}
    assert jaas.changed_options("M required a='x' b=it's") == ("a",)


def test_the_options_that_earlier_releases_read_differently_are_named():
    assert jaas.changed_options(r"""M required a='x' b="\t" c="\"";""") == ("a", "b")


@pytest.mark.parametrize(
    "text",
    ['M required a="se"cret";', "M secret;", 'M required "secret";', 'M required a="x"; secret required;', "", ";"],
)
def test_an_error_in_a_value_quotes_nothing(text):
    with pytest.raises(ValueError, match="login module") as raised:
        jaas.parse_value(text)
    assert "cret" not in str(raised.value)


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "latin-1", "utf-16"])
@pytest.mark.parametrize("line_end", ["\n", "\r\n", "\r", " \t\n"])
def test_a_file_is_read_as_editors_save_it(encoding, line_end):
    content = FILE.replace("\n", line_end).encode(encoding)
    module = jaas.LoginModule(name="Plain", flag="required", options={"user_ann": "grün", "user_bob": "b"}, line=3)
    assert jaas.parse_file(content, source="f", properties={"bob": "b"}) == {"KafkaServer": (module,)}


@pytest.mark.parametrize(
    ("old", "new", "message"),
    [
        ("//", "#", "f:1: .* not with #"),
        ('"grün"', "'secret'", "f:4: .* not single quotes"),
        ('"grün"', "1secret", "f:4: .* must be in double quotes"),
        ("  user_ann", "\xa0user_ann", "f:4: there is a no-break space"),
        ("${bob}", "${secret}", "f:5: .* not set"),
        ('}";', '}"', "f:6: the login module does not end with ';'"),
        ("};\nEmpty", "}\nEmpty", "f:6: ';' is missing"),
        ("Empty", "KafkaServer", "f:7: an earlier section has the same name"),
        ("{ };", "{", "f:7: the section does not end"),
        ("alle", "\0", "f: the file is no text file"),
    ],
)
def test_an_error_in_a_file_names_the_line_and_no_secret(old, new, message):
    with pytest.raises(ConfigurationError, match=message) as raised:
        jaas.parse_file(FILE.replace(old, new).encode(), source="f", properties={"bob": "b"})
    assert "secret" not in str(raised.value)


@pytest.mark.parametrize(
    ("options", "path"),
    [
        ("-Xmx1g", None),
        ("-Xmx1g -Djava.security.auth.login.config=a.conf -Dit's", "a.conf"),
        ("-Djava.security.auth.login.config==/a.conf", "/a.conf"),
        ('-Djava.security.auth.login.config="/my files/a.conf"', "/my files/a.conf"),
        ("-Djava.security.auth.login.config=file:///my%20files/a.conf", "/my files/a.conf"),
        ("-Djava.security.auth.login.config=${user.home}/a.conf", "/home/ann/a.conf"),
    ],
)
def test_kafka_opts_name_the_file(options, path):
    assert jaas_path(system_properties({"KAFKA_OPTS": options, "HOME": "/home/ann"})) == path


def test_of_several_variables_the_one_that_reaches_the_jvm_last_decides():
    environment = {"KAFKA_OPTS": "-Da=2 -Db=2", "JAVA_TOOL_OPTIONS": "-Da=1 -Dc=1", "EXTRA_ARGS": "-name x -Db=3"}
    assert system_properties(environment).items() >= {"a": "2", "b": "3", "c": "1"}.items()
