"""What a service's response means for a call or a try (docs/internals/protocol.md §4.4)."""

import json
import re
from collections.abc import Sequence
from dataclasses import dataclass
from enum import Enum, auto
from typing import Any

from ._json import ABSENT, Object, values_at

FIRST_ATTEMPT_ONLY = frozenset({400, 403, 404, 405, 410, 412, 421, 422})
"""A provider may also answer the repeat of a success with these."""

_SEARCHED_MAX = 4_096
_UNLISTED_STATUSES = (400, 402, 403, 404, 422)

_STATED = re.compile(r'\{.*?"dtm_result"\s*:\s*"(SUCCESS|FAILURE|ONGOING)"', re.S)
_STATED_ESCAPED = r'"dtm_result\\?"\s*:\s*\\?"{}\\?"'
_STATED_AS_FIELD = re.compile(r'[^\\]"dtm_result"\s*:\s*"(FAILURE|ONGOING)"')
_LAST_WORD = re.compile(r"(?:^|[\s:])(FAILURE|ONGOING)\Z")
_LAST_QUOTED_WORD = re.compile(r'(?:^"?|[\s:])(FAILURE|ONGOING)"?\Z')
_LAST_OF_MESSAGE = re.compile(
    r'\{.*?"(?:message|error)"\s*:\s*"(?:(?:[^"\\]|\\.)*[ :])?(FAILURE|ONGOING)"', re.S
)
_PAGE = re.compile(
    r"(?:(?:<.*)?<(?:!doctype html|html)|<(?:head|body|meta|script|form))[\s>]", re.I | re.S
)
_SERVICE_BODY = re.compile(r"\Z|[{\[]|(?:null|SUCCESS|FAILURE|ONGOING)\Z")


class Verdict(Enum):
    SUCCESS = auto()
    REFUSAL = auto()
    ONGOING = auto()
    UNKNOWN = auto()


@dataclass(frozen=True)
class Redirect:
    """How a call came to the address that has responded."""

    lost_body: bool
    kept_branch: bool
    """The path and the branch's ids are those of the first request."""


@dataclass(frozen=True)
class Response:
    status: int
    text: str
    is_unreadable: bool = False
    """The body is too large, or cannot be decompressed."""
    redirect: Redirect | None = None

    @property
    def body(self) -> str:
        return self.text.strip().strip("\ufeff").strip()

    @property
    def is_ok(self) -> bool:
        return 200 <= self.status < 300


@dataclass(frozen=True, kw_only=True)
class Rule:
    is_provider: bool = False
    is_pivot: bool = False
    refused_by: Sequence[Any] = ()
    unlisted_errors: Object | None = None
    field: Object | None = None

    def judge(self, response: Response) -> Verdict:
        return self._of_provider(response) if self.is_provider else self._of_service(response)

    def doubt(self, response: Response) -> str:
        """Say why a status that looks like a result is none."""
        if response.is_unreadable:
            return " with a body that is too large or cannot be decompressed"
        if response.redirect:
            return " after a redirect"
        if not response.is_ok:
            return ""
        if self.is_pivot and not self.is_provider and "FAILURE" in response.text:
            return " with the word FAILURE outside of dtm_result, which does not refuse a pivot"
        if self.field is None:
            return " with an HTML page, like a login page"
        return f" without a listed value at {self.field['path']}"

    def _of_service(self, response: Response) -> Verdict:
        status, body = response.status, response.body
        is_refused = status == 409 or self._refuses(status, body)
        if (
            # The service has not looked at the call.
            (status == 401 and '"SIGNATURE_REJECTED"' in body)
            # What cannot be read may state another result.
            or (response.is_unreadable and (is_refused or status != 425))
            or (response.redirect and not _is_of_service(response.redirect, body))
        ):
            return Verdict.UNKNOWN
        word = _stated_in(body) if response.is_ok or is_refused else _word_in_error(status, body)
        if word == "ONGOING" or (status == 425 and not is_refused):
            return Verdict.ONGOING
        if is_refused:
            return Verdict.REFUSAL
        if word == "FAILURE":
            # A customer's text may stand beside a payment that has happened.
            is_explicit = _value_at(body, "/dtm_result") == word or body in (word, f'"{word}"')
            is_doubtful = self.is_pivot and response.is_ok and not is_explicit
            return Verdict.UNKNOWN if is_doubtful else Verdict.REFUSAL
        return Verdict.SUCCESS if response.is_ok and not _is_page(body) else Verdict.UNKNOWN

    def _of_provider(self, response: Response) -> Verdict:
        body = response.body
        if response.is_unreadable or (response.redirect and response.redirect.lost_body):
            return Verdict.UNKNOWN
        if self._refuses(response.status, body):
            return Verdict.REFUSAL
        if not response.is_ok or _is_page(body):
            return Verdict.UNKNOWN
        return Verdict.SUCCESS if self.field is None else _by_field(self.field, body)

    def _refuses(self, status: int, body: str) -> bool:
        """An unlisted code ranks below a refusal that names it, and above a bare status."""
        code = None
        if self.unlisted_errors and status in _UNLISTED_STATUSES:
            path, excepted = self.unlisted_errors["path"], self.unlisted_errors.get("except", ())
            # Stripe's error for a key that was used before has a type, and no code.
            kind = _value_at(body, f"{path.rpartition('/')[0]}/type")
            code = kind if _is_excepted(kind, excepted) else _value_at(body, path)
            code = None if code is ABSENT else code
            if code is not None and not _is_excepted(code, excepted):
                return True
        rules = ({"status": one} if isinstance(one, int) else one for one in self.refused_by)
        return any(
            _matches(rule, body) if "path" in rule else code is None
            for rule in rules
            if rule["status"] == status
        )


def _by_field(field: Object, body: str) -> Verdict:
    """The values that a `*` finds must agree, unless one is ongoing."""
    lists = {"success": Verdict.SUCCESS, "failure": Verdict.REFUSAL, "ongoing": Verdict.ONGOING}

    def verdict_of(value: object) -> Verdict:
        found = (one for name, one in lists.items() if _is_among(value, field.get(name, ())))
        return next(found, Verdict.UNKNOWN)

    verdicts = set(map(verdict_of, values_at(_parsed(body), field["path"])))
    if Verdict.ONGOING in verdicts:
        return Verdict.ONGOING
    return verdicts.pop() if len(verdicts) == 1 else Verdict.UNKNOWN


def _matches(rule: Object, body: str) -> bool:
    value = _value_at(body, rule["path"])
    if "except" not in rule:
        return _is_among(value, rule.get("values", ()))
    return value not in (None, ABSENT) and not _is_excepted(value, rule["except"])


def _is_among(value: object, values: Sequence[object]) -> bool:
    # In Python, True equals 1.
    return any(one == value and isinstance(one, bool) == isinstance(value, bool) for one in values)


def _is_excepted(value: object, excepted: Sequence[object]) -> bool:
    """Some providers write a code as a number, and elsewhere as a string."""
    return value is not ABSENT and _as_text(value) in map(_as_text, excepted)


def _as_text(value: object) -> str:
    return value if isinstance(value, str) else json.dumps(value).removesuffix(".0")


def _parsed(body: str) -> Any:
    try:
        return json.loads(body)
    except (ValueError, RecursionError):
        return ABSENT


def _value_at(body: str, pointer: str) -> object:
    """Return the scalar or null at a JSON Pointer."""
    values = values_at(_parsed(body), pointer)
    return values[0] if len(values) == 1 and not isinstance(values[0], dict | list) else ABSENT


def _word(found: re.Match[str] | None) -> str:
    return found[1] if found else ""


def _stated_in(body: str) -> str:
    """A word in the data of a success means nothing. It counts in the forms that state a result."""
    if "FAILURE" not in body and "ONGOING" not in body:
        return ""
    if body[0] in "{[" and _parsed(body) is not ABSENT:
        stated = _value_at(body, "/dtm_result")
        if stated in ("SUCCESS", "FAILURE", "ONGOING"):
            return "" if stated == "SUCCESS" else str(stated)
        # In a string, such as a user's text that the service echoes, the quotes are escaped.
        return _word(_STATED_AS_FIELD.search(body))
    for word in ("ONGOING", "FAILURE"):
        if re.search(_STATED_ESCAPED.format(word), body):
            return word
    return _word(_LAST_QUOTED_WORD.search(body))


def _word_in_error(status: int, body: str) -> str:
    """Accept only the forms that services use, because an error page may be a gateway's."""
    beginning = body[:_SEARCHED_MAX]
    if word := _word(_STATED.match(beginning)):
        return word
    if status not in (400, 500) or body.startswith("<"):
        return ""
    return _word(_LAST_OF_MESSAGE.match(beginning) or _LAST_WORD.search(body))


def _is_of_service(redirect: Redirect, body: str) -> bool:
    """Tell the service's response after a redirect from a login page."""
    if _STATED.match(body[:_SEARCHED_MAX]):
        return True
    if redirect.lost_body or body.startswith("<"):
        return False
    return redirect.kept_branch or bool(_SERVICE_BODY.match(body))


def _is_page(body: str) -> bool:
    return bool(_PAGE.match(body[:_SEARCHED_MAX]))
