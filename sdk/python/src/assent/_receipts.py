"""Which calls need a receipt, and which routes send one (docs/reference/receipts.md)."""

import re
import threading
from collections import OrderedDict
from collections.abc import Sequence
from dataclasses import dataclass

import httpx

from ._checks import require

ROUTES_MAX = 1_024

NO_RECEIPT_FIXES = (
    "If the service uses an SDK of Assent, let its gateway forward the header Assent-Barrier."
    " Otherwise list the service in the client's option without_receipts"
)

_PREFIXES_MAX, _PREFIX_CHARS_MAX = 32, 256
# A bare scheme would match every service, and a pattern or a list none. A scheme is optional,
# because gRPC URLs have none.
_INVALID_PREFIX = re.compile(r"^([A-Za-z][A-Za-z0-9+.-]*:/*)?$|^/|[\s,*]")


@dataclass(frozen=True)
class ReceiptRule:
    """Every service must send receipts, unless it is listed."""

    without_receipts: tuple[str, ...] = ()

    @classmethod
    def of(cls, without_receipts: Sequence[str]) -> "ReceiptRule":
        rule = (
            f"without_receipts must be a list of at most {_PREFIXES_MAX} URL prefixes, each"
            f" with a host and at most {_PREFIX_CHARS_MAX} characters, without spaces, commas or *"
        )
        require(not isinstance(without_receipts, str), rule)
        prefixes = tuple(without_receipts)
        are_valid = all(
            type(one) is str and len(one) <= _PREFIX_CHARS_MAX and not _INVALID_PREFIX.search(one)
            for one in prefixes
        )
        require(are_valid and len(prefixes) <= _PREFIXES_MAX, rule)
        return cls(prefixes)

    def is_listed(self, url: str) -> bool:
        return any(covers(prefix, url) for prefix in self.without_receipts)


class ReceiptRoutes:
    """The routes that have sent a client a receipt. Those that were used last are kept."""

    def __init__(self) -> None:
        self._routes: OrderedDict[httpx.URL, None] = OrderedDict()
        self._lock = threading.Lock()

    def add(self, route: httpx.URL) -> None:
        with self._lock:
            self._routes[route] = None
            self._routes.move_to_end(route)
            if len(self._routes) > ROUTES_MAX:
                self._routes.popitem(last=False)

    def has(self, route: httpx.URL) -> bool:
        with self._lock:
            if is_known := route in self._routes:
                self._routes.move_to_end(route)
        return is_known


def covers(prefix: str, url: str) -> bool:
    """A prefix ends at a boundary, so `http://mail` does not cover `http://mailbox`."""
    is_at_boundary = prefix.endswith("/") or url[len(prefix) :][:1] in ("", "/", "?")
    return url.startswith(prefix) and is_at_boundary
