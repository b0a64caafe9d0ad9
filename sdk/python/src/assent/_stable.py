"""Finds the part of a gid that a retry might not choose again."""

import re

_WORD = re.compile("[0-9A-Za-z]+")
_DIGITS = re.compile("[0-9]+")
_FIXED = re.compile("(?:(?<![A-Za-z])[vV]|(?<=[a-z])V)[0-9]{1,2}(?![0-9])|(?i:^[a-z]2[a-z]$)")
"""A version, or a word such as p2p."""
_TOKEN = re.compile("(?![a-f]+[0-9]{1,2}$)[0-9a-f]{6,}|(?:[a-z]*[0-9]+(?![0-9])){3}.*", re.I)
"""A word whose digits are no loop index, such as a part of a UUID, or a ULID."""
_HEXADECIMAL = re.compile(
    "[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}"
    "|(?<![0-9a-z])(?=[0-9a-f]*[0-9][a-f]+[0-9])[0-9a-f]{8,}(?![0-9a-z])",
    re.I,
)
_SYLLABLE = re.compile("[A-Z]?[a-z]+|[A-Z]+(?![a-z])|[0-9]+")
_READABLE = re.compile("[A-Z]{3}|[0-9]{2,}|(?i:(?=.*[aeiouy]).{2,})")
_INDEX_DIGITS_MAX = 2
_DISTINCT_LENGTH = 8


def unstable_part(key: str, gid: str, data: list[str]) -> str | None:
    """`gid` is the call's, and `data` is all that is the same in every attempt."""
    text = "\n".join(data)
    lower = text.lower()
    # A short gid may be a part of another word by chance.
    edge = "(?!)" if len(gid) >= _DISTINCT_LENGTH else "[0-9A-Za-z]"
    rest, anchors = re.subn(f"(?<!{edge}){re.escape(gid)}(?!{edge})", " ", key)
    for found in _HEXADECIMAL.findall(rest):
        if found.lower().replace("-", "") not in lower.replace("-", ""):
            return str(found)
        anchors += 1
    rest = _HEXADECIMAL.sub(" ", rest)
    known_words = set(_WORD.findall(lower))
    words = [word for word in _WORD.findall(rest) if word.lower() not in known_words]
    # A UUID has many short numbers, which would match the id of a new row.
    known = set(_DIGITS.findall(_HEXADECIMAL.sub(" ", text)))
    longest = max((len(run) for run in _DIGITS.findall(rest) if run in known), default=0)
    for word in words:
        for run in _DIGITS.findall(_FIXED.sub(" ", word)):
            if run in known or run.lstrip("0") in known:
                continue
            if _TOKEN.fullmatch(word):
                return str(word)
            if len(run) > _INDEX_DIGITS_MAX or not (anchors > 0 or longest > len(run)):
                return str(run)
    mixed = [word for word in words if word not in (word.lower(), word.upper())]
    return max(mixed, key=len) if _looks_random(mixed) else None


def _looks_random(words: list[str]) -> bool:
    """Split at its capitals, camelCase has words and acronyms, and base64 has short fragments."""
    parts = _SYLLABLE.findall(" ".join(words))
    odd = sum(not _READABLE.fullmatch(part) for part in parts)
    length = sum(map(len, parts))
    return (odd >= 3 and length < 3.5 * len(parts)) or (odd == 2 and length < 2.5 * len(parts))
