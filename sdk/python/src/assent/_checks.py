"""Checks and conversions of arguments."""

import math
import re
from datetime import timedelta

import httpx

Duration = float | timedelta
"""A number is in seconds."""


def require(holds: object, message: str) -> None:
    if not holds:
        raise ValueError(message)


def text(value: object, name: str) -> str:
    if not isinstance(value, str) or not value.strip():
        raise ValueError(f"{name} must be a string that is not empty")
    require(not any("\ud800" <= char <= "\udfff" for char in value), f"{name} has a surrogate")
    return value


def gid(value: str) -> str:
    # The cluster strips these characters, so two gids would become one.
    require(not set(text(value, "a gid")) & set("\n\r;"), "a gid has no line break or semicolon")
    return value


def workers(queue: str | None, callback: str | None) -> str:
    """Return what a start has in `query_prepared`."""
    require((queue is None) != (callback is None), "a workflow needs either a queue or a callback")
    if queue is None:
        return text(callback, "callback")
    require(
        re.fullmatch(r"(?!\d+$)[A-Za-z0-9][\w.:@-]{0,99}", queue, re.ASCII),
        "a queue's name is a letter or a digit, then at most 99 letters, digits and _ . : @ -, "
        "and not only digits",
    )
    return f"queue:{queue}"


def check_back(url: str | None, queue: str | None) -> str:
    """Return where the cluster asks whether a local transaction has committed."""
    if url is not None:
        return text(url, "check_back")
    require(
        queue is not None, "it needs the queue of a worker with this barrier, or a check_back URL"
    )
    return workers(queue, None)


def seconds(duration: Duration, name: str) -> float:
    value = duration.total_seconds() if isinstance(duration, timedelta) else duration
    require(0.001 <= value < math.inf, f"{name} must be finite, and at least a millisecond")
    return value


def whole_seconds(duration: Duration, name: str) -> int:
    return math.ceil(seconds(duration, name))


def milliseconds(duration: Duration, name: str) -> int:
    return round(seconds(duration, name) * 1000)


def url(value: str, name: str) -> httpx.URL:
    parsed = httpx.URL(text(value, name))
    require(
        parsed.scheme in ("http", "https")
        and parsed.host
        and not parsed.userinfo
        and "#" not in value,
        f"{name} must be an HTTP URL without a user or a fragment",
    )
    return parsed
