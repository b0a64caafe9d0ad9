"""Detects a response that belongs to another request, as from a connection that is shared."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from urllib.parse import parse_qs, quote, unquote

from ._json import Object

_HEADER = "Assent-Gid"
"""A node returns this header as it came. dtm does not."""
_GID_CHARS_MAX = 128
"""A longer gid is invalid, and the node must get the chance to say so."""


@dataclass(frozen=True)
class AskedGid:
    gid: str
    """Empty if the request has none."""

    @classmethod
    def of(cls, route: str, body: Object | None) -> AskedGid:
        if body is not None:
            return cls(str(body.get("gid", "")))
        return cls(parse_qs(route.partition("?")[2]).get("gid", [""])[0])

    @property
    def headers(self) -> dict[str, str]:
        is_sent = 0 < len(self.gid) <= _GID_CHARS_MAX
        return {_HEADER: quote(self.gid, safe="", errors="replace")} if is_sent else {}

    def mismatch(self, headers: Mapping[str, str], response: Object) -> str | None:
        """Describe a response for another gid. The record of a query names its gid, also in dtm."""
        record = response.get("transaction")
        named = record.get("gid") if self.gid and isinstance(record, dict) else None
        if (echoed := headers.get(_HEADER)) and echoed != self.headers.get(_HEADER):
            named = unquote(echoed)
        elif not named or named == self.gid:
            return None
        request = f"the gid {self.gid}" if self.gid else "no gid"
        shown = str(named)[:_GID_CHARS_MAX]
        return f"the response is for the gid {shown}, but the request was for {request}"
