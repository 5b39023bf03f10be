"""Generates `docs/reference/python-api.md` from the signatures and docstrings of the public Python API.

The page promises each name that it shows (`tests/compatibility/shown.py`). It shows what the packages export, and the few
other classes that are listed here. Names that serve only the project's own tests belong in `_HIDDEN`.
"""

from __future__ import annotations

import ast
import re
from collections.abc import Iterator
from typing import Final

from tools.pages.python_source import Definition, Function, ancestry, base_names, exported, find, members, plain

_PREAMBLE: Final = """\
# Python API

This page lists the public classes, functions, settings and errors. For examples, start with the guides to the [client](../guides/client.md),
[tasks](../guides/tasks.md) and [tests](../guides/testing.md).

<!-- Generated: python -m tools.pages.python_api > docs/reference/python-api.md -->
"""

_CLIENT: Final = "raftkafka.client"
_PACKAGES: Final = (_CLIENT, "raftkafka.tasks", "raftkafka.django", "raftkafka.testing")
_FIRST: Final = (
    *("Producer", "BlockingProducer", "Consumer", "ConsumerRebalanceListener", "ShareConsumer", "Admin"),
    *("task", "Task", "Job", "Cluster", "BlockingCluster"),
)
"""These names open their sections. The others follow in alphabetical order."""
_FROM_MODULES: Final = (
    ("raftkafka.client_properties", "security_options"),
    ("raftkafka.adapters.tracing", "OpenTelemetryTracer"),
    ("raftkafka.client.tracing", "TracedProducer"),
    ("raftkafka.client.tracing", "process"),
)
_NOT_IMPORTED: Final = {
    "raftkafka.client.connection.security": ("SecurityOptions",),
    "raftkafka.tasks.definition": ("TaskOptions",),
    "raftkafka.client.producer.transaction": ("Transaction",),
    "raftkafka.client.types": ("Batch", "Values"),
    "raftkafka.client.admin.group_admin": ("GroupDescription", "ListedGroup"),
    "raftkafka.client.admin.group_descriptions": ("MemberDescription",),
    "raftkafka.client.admin.share_admin": ("DeadLetter", "Redriven", "ShareOffset"),
    "raftkafka.client.admin.transaction_types": ("TransactionDescription", "TransactionListing"),
    "raftkafka.model.api.backup": ("DescribedRestore", "RestoreReport", "RestoreState"),
    "raftkafka.model.api.cluster": ("DescribeClusterResponse", "DescribedBroker"),
    "raftkafka.model.api.configs": ("DescribedConfig",),
    "raftkafka.model.api.links": ("PromoteLinkResponse", "PromotedPartition"),
    "raftkafka.model.api.offsets": ("ListOffsetsPartitionResponse",),
    "raftkafka.model.api.topics": ("CreatedTopic", "DeletedTopic"),
    "raftkafka.record.iterate": ("Record",),
}
"""Classes of results and of keyword arguments. Programs neither import nor build them."""
_NOT_BUILT: Final = frozenset(
    {"BatchMetadata", "Enqueued", "Fault", "OffsetAndTimestamp", "RecordMetadata", "RunningJob", "SharedRecord"}
    | {"Backend", "PartitionMetadata", "Task", "TopicMetadata", "WaitingJob"}
)
"""Exported classes whose constructors are not public."""
_HIDDEN: Final = re.compile(
    r"(Producer|Consumer|ShareConsumer|Admin)\((connect|random|clock)\)"
    r"|Backend\..*|OpenTelemetryTracer\..*|AclFilter\.matches|ScramMechanism\.sasl_name"
    r"|DescribeClusterResponse\.(awaits_migration|throttle_time_ms)"
    r"|KafkaContainer\.(boot_command|security_protocol_map|tc_start|tmpfs)"
)
_OF_SYNTAX: Final = ("__aexit__", "__exit__", "__aiter__", "__anext__")
"""These special methods are shown if they have a docstring."""
_WIDTH: Final = 100


def page() -> str:
    """The text of `docs/reference/python-api.md`."""
    return "\n\n".join([_PREAMBLE.rstrip(), *filter(None, _sections())]) + "\n"


def _sections() -> Iterator[str]:
    homes: dict[Definition, list[str]] = {}
    for package in _PACKAGES:
        for name in sorted(exported(package), key=_rank):
            homes.setdefault(_found(package, name), []).append(package)
    sections: dict[str, list[Definition]] = {package: [] for package in _PACKAGES}
    for each, packages in homes.items():
        sections.setdefault("Errors" if _is_error(each) else packages[0], []).append(each)
    for module, name in _FROM_MODULES:
        homes[each := _found(module, name)] = [module]
        sections.setdefault("Properties files and tracing", []).append(each)
    others = [_found(module, name) for module, names in _NOT_IMPORTED.items() for name in names]
    sections["Results and keyword arguments"] = sorted(others, key=lambda each: each.name)
    for title, definitions in sections.items():
        yield f"## {title}"
        for each in definitions:
            yield f"### {each.name}"
            imports = [f"from {home} import {each.name}" for home in homes.get(each, ())]
            if isinstance(each.node, ast.FunctionDef | ast.AsyncFunctionDef):
                yield _block([*imports, "", _signature(each, each.node)])
                yield _prose(each.docstring)
            else:
                yield from _class(each, imports)


def _rank(name: str) -> tuple[int, str]:
    return _FIRST.index(name) if name in _FIRST else len(_FIRST), name.lower()


def _found(module: str, name: str) -> Definition:
    found = find(module, name)
    if found is None:
        raise LookupError(f"{module} has no {name}")
    return found


def _is_error(each: Definition) -> bool:
    bases = [name for one in ancestry(each) for name in base_names(one)] if isinstance(each.node, ast.ClassDef) else []
    return any(name.endswith(("Exception", "Error", "Warning")) for name in bases)


def _class(owner: Definition, imports: list[str]) -> Iterator[str]:
    """A block with the constructor, the fields and the methods that have no docstring. Each other method gets a heading."""
    found = members(owner)
    public = [each for each in found.values() if _is_public(owner, each)]
    is_built = bool(imports) and owner.name not in _NOT_BUILT and not _is_error(owner)
    is_enum = any(name.endswith("Enum") for name in base_names(owner))
    start = found.get("__init__") or (found.get("__call__") if "Protocol" in base_names(owner) else None)
    fields = [each for each in public if not isinstance(each.node, ast.FunctionDef | ast.AsyncFunctionDef)]
    methods = [(each, each.node) for each in public if isinstance(each.node, ast.FunctionDef | ast.AsyncFunctionDef)]
    lines = [*imports, ""]
    if _is_error(owner):
        lines.append(f"class {owner.name}({', '.join(base_names(owner))})")
        is_built = owner.name == "RetryLater"  # programs raise it
    if is_built and start and isinstance(start.node, ast.FunctionDef):
        lines.append(_signature(start._replace(name=owner.name), start.node, is_constructor=True))
    elif is_built and not is_enum and (fields or not methods):
        star = [] if "NamedTuple" in base_names(owner) or not fields else ["*"]
        lines.append(_wrapped(owner.name, [*star, *[_field(each, with_default=True) for each in fields]], ""))
        fields = []
    lines += [each.name if is_enum else f".{_field(each, with_default=False)}" for each in fields]
    lines += [_signature(each, node) for each, node in methods if not each.docstring]
    yield _block(lines)
    yield _prose(owner.docstring)
    yield "\n".join(f"- `{each.name}`: {each.note}" for each in public if each.note)
    for each, node in methods:
        if each.docstring:
            yield f"#### `{owner.name}.{each.name}`"
            yield _block([_signature(each, node)])
            yield _prose(each.docstring)


def _is_public(owner: Definition, member: Definition) -> bool:
    if member.name in _OF_SYNTAX:
        return bool(member.docstring)
    return not member.name.startswith("_") and not _HIDDEN.fullmatch(f"{owner.name}.{member.name}")


def _field(field: Definition, *, with_default: bool) -> str:
    if not isinstance(field.node, ast.AnnAssign):
        return field.name
    default = field.node.value if with_default else None
    if isinstance(default, ast.Call) and ast.unparse(default.func) == "field":
        options = {each.arg: each.value for each in default.keywords}
        factory = options.get("default_factory")
        default = ast.Call(factory, [], []) if factory else options.get("default")
    return _parameter(field.module, field.name, field.node.annotation, default)


def _parameter(module: str, name: str, annotation: ast.expr | None, default: ast.expr | None = None) -> str:
    kind = plain(module, annotation) if annotation else "Final"
    return name + ("" if kind == "Final" else f": {kind}") + (f" = {plain(module, default)}" if default else "")


def _signature(function: Definition, node: Function, *, is_constructor: bool = False) -> str:
    given, module = node.args, function.module
    result = plain(module, node.returns) if node.returns and not is_constructor else ""
    decorators = [ast.unparse(each) for each in node.decorator_list]
    if "property" in decorators:
        return f".{function.name}: {result}"

    def shown(arguments: list[tuple[ast.arg, ast.expr | None]]) -> list[str]:
        return [
            _parameter(module, each.arg, each.annotation, default)
            for each, default in arguments
            if each.arg not in ("self", "cls") and not _HIDDEN.fullmatch(f"{function.name}({each.arg})")
        ]

    places = [*given.posonlyargs, *given.args]
    in_order = list(zip(places, [None] * (len(places) - len(given.defaults)) + [*given.defaults], strict=True))
    if parts := shown(in_order[: len(given.posonlyargs)]):
        parts.append("/")
    parts += shown(in_order[len(given.posonlyargs) :])
    by_name = shown(list(zip(given.kwonlyargs, given.kw_defaults, strict=True)))
    if given.vararg:
        parts.append(_parameter(module, f"*{given.vararg.arg}", given.vararg.annotation))
    elif by_name:
        parts.append("*")
    parts += by_name
    if given.kwarg:
        parts.append(_parameter(module, f"**{given.kwarg.arg}", given.kwarg.annotation))
    keyword = "" if is_constructor else "async def " if isinstance(node, ast.AsyncFunctionDef) else "def "
    marks = "".join(f"@{each}\n" for each in decorators if each.endswith(("contextmanager", "method")))
    return marks + _wrapped(keyword + function.name, parts, result and f" -> {result}")


def _wrapped(head: str, parts: list[str], tail: str) -> str:
    line = f"{head}({', '.join(parts)}){tail}"
    return (
        line if len(line) <= _WIDTH or not parts else f"{head}(\n{''.join(f'    {each},\n' for each in parts)}){tail}"
    )


def _block(lines: list[str]) -> str:
    """The tests run the manual's `python` blocks, so a signature is `text`."""
    text = "\n".join(lines).strip()
    return text and f"```text\n{text}\n```"


def _prose(docstring: str) -> str:
    """A docstring as Markdown: the entries under "Raises:" become a list, and the numbers of invariants are left out."""
    text = re.sub(r"\s\([IT]\d+(, [IT]\d+)*\)", "", docstring)
    text = re.sub(r"^(Raises\b.*:)\n(?= {4})", r"\1\n\n", text, flags=re.MULTILINE)
    text = re.sub(r"^ {4}([A-Z]\w+(?:, [A-Z]\w+)*):", r"- `\1`:", text, flags=re.MULTILINE)
    return re.sub(r"^ {8}", "  ", text, flags=re.MULTILINE)


if __name__ == "__main__":
    print(page(), end="")
