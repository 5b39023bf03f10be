"""Combines translated parts of a pattern, and tracks where Java's engine and ours would disagree. Pure.

Java does not always restore a group when it backtracks, so a group can hold the text of an attempt that was given up.
Such a group is marked as unreliable: the pattern may have it, but nothing may refer to it.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from dataclasses import replace

from raftkafka.model.frozen import frozen
from raftkafka.security.java_regex.cursor import UnsupportedError


@frozen
class Piece:
    """A translated part of a pattern. The sets hold the numbers of capturing groups in it."""

    text: str
    may_be_empty: bool = False
    has_choices: bool = False  # an alternative or a variable count
    fits_lookbehind: bool = True
    number: int | None = None  # of the group that this piece is; 0 if the group does not capture
    groups: frozenset[int] = frozenset()
    optional: frozenset[int] = frozenset()  # a match of the piece may leave them out
    sticky: frozenset[int] = frozenset()  # in a lookahead or an atomic part, where Java never restores them
    counted: frozenset[int] = frozenset()  # repeated without choices; Java sets them after the rest has matched
    unreliable: frozenset[int] = frozenset()


def sequence(pieces: Sequence[Piece]) -> Piece:
    return Piece(
        text="".join([each.text for each in pieces]),
        may_be_empty=all(each.may_be_empty for each in pieces),
        has_choices=any(each.has_choices for each in pieces),
        fits_lookbehind=all(each.fits_lookbehind for each in pieces),
        groups=_union(each.groups for each in pieces),
        optional=_union(each.optional for each in pieces),
        sticky=_union(each.sticky for each in pieces),
        counted=_union(each.counted for each in pieces),
        unreliable=_union(each.unreliable for each in pieces),
    )


def alternatives(branches: Sequence[Piece]) -> Piece:
    if len(branches) == 1:
        return branches[0]
    whole = sequence(branches)
    return replace(
        whole,
        text="|".join([each.text for each in branches]),
        may_be_empty=any(each.may_be_empty for each in branches),
        has_choices=True,
        optional=whole.groups,
        unreliable=whole.unreliable | whole.sticky,
    )


def group(opening: str, inner: Piece, number: int) -> Piece:
    """`opening` is the text that begins the group, such as `(?=`."""
    piece = replace(inner, text=f"{opening}{inner.text})", number=number, groups=inner.groups | ({number} - {0}))
    if opening in {"(", "(?:"}:
        return piece
    if opening == "(?>":
        return _atomic(piece)
    if opening.startswith("(?<") and not piece.fits_lookbehind:
        raise UnsupportedError("a lookbehind with an unlimited count, a repeated group or a back reference")
    unreliable = piece.unreliable | (piece.optional if opening == "(?=" else piece.groups)
    return replace(piece, may_be_empty=True, has_choices=False, sticky=piece.groups, unreliable=unreliable)


def repetition(piece: Piece, least: int, most: int | None, *, lazy: bool, possessive: bool) -> Piece:
    """`most` None means without a limit."""
    is_loop = (least, most) != (0, 1)
    is_counted = is_loop and not piece.has_choices
    if piece.may_be_empty and piece.text and (is_loop or (piece.groups and not piece.has_choices)):
        raise UnsupportedError("a repetition of something that can be empty")
    unreliable = piece.unreliable | piece.sticky | (piece.counted if is_loop else frozenset())
    # Java does not backtrack into the rounds of a possessive repetition either.
    body = f"(?>{piece.text})" if possessive else f"(?:{piece.text})"
    result = replace(
        piece,
        text=f"{body}{{{least},{'' if most is None else most}}}{'?' * lazy}",
        may_be_empty=piece.may_be_empty or least == 0,
        has_choices=piece.has_choices or least != most,
        fits_lookbehind=piece.fits_lookbehind and most is not None and not (is_loop and piece.number is not None),
        optional=piece.groups if least == 0 else piece.optional,
        counted=piece.groups if is_counted else piece.counted,
        unreliable=unreliable | (piece.groups - {piece.number} if is_counted else frozenset()),
    )
    return _atomic(replace(result, text=f"(?>{result.text})")) if possessive else result


def _atomic(piece: Piece) -> Piece:
    return replace(piece, fits_lookbehind=False, sticky=piece.groups, unreliable=piece.unreliable | piece.optional)


def _union(sets: Iterable[frozenset[int]]) -> frozenset[int]:
    return frozenset[int]().union(*sets)
