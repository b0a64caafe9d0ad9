"""Splits JSON without rewriting it, so that each part keeps its digits and its order of keys."""

import json
import re

_DECODER = json.JSONDecoder(parse_float=str, parse_int=str)
_SEPARATOR = re.compile(r"[\s,:]*")


def parts(text: str) -> list[str]:
    """Return the items of an array, or the keys and values of an object in turn."""
    text, found, at = text.strip(), [], 1
    while (separator := _SEPARATOR.match(text, at)) and separator.end() < len(text) - 1:
        _, at = _DECODER.raw_decode(text, separator.end())
        found.append(text[separator.end() : at])
    return found


def fields(text: str) -> dict[str, str]:
    found = parts(text)
    return dict(zip(map(json.loads, found[::2]), found[1::2], strict=True))
