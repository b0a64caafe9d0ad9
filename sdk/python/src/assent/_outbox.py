"""The barrier rows of a message with an id, or of a start (docs/internals/protocol.md §10.8).

They do the work of an outbox's unique key. The identity row commits with the local transaction,
and names the attempt that has committed. So at most one attempt commits, and an attempt that does
not commit uses up nothing. Each attempt is a message with a gid of its own.

The identity row is incomplete until the application's code has returned. So no SDK takes a COMMIT
in that code for a message that was sent.
"""

import secrets
import string
from enum import Enum

from ._barrier import ID, ROLLBACK
from ._branch import MESSAGE, Branch
from ._errors import BarrierError, UsageError
from ._table import INCOMPLETE, SENT, STARTED, Rows

_ID_BYTES_MAX = 96
_TOKEN_CHARS = 22
_ALPHABET = string.ascii_letters + string.digits


class Identity(Enum):
    """The barrier ids of identity rows."""

    MESSAGE = SENT
    START = STARTED


class IdTakenError(Exception):
    """Rolls back a transaction whose id another transaction has committed."""

    def __init__(self, attempt_gid: str | None) -> None:
        self.attempt_gid = attempt_gid
        """None if a prepared message has committed with the id as its gid."""


def attempt_gid_of(key: str, token: str) -> str:
    return f"{key.encode()[:_ID_BYTES_MAX].decode(errors='ignore')}.{token}"


class Claim:
    """The rows of one attempt. Its methods take the rows of any branch in its transaction."""

    def __init__(self, identity: Identity, key: str) -> None:
        self.key = key
        self._identity = identity
        self._token = "".join(secrets.choice(_ALPHABET) for _ in range(_TOKEN_CHARS))
        self._open_reason = f"{INCOMPLETE}:{self._token}"
        self.gid = attempt_gid_of(key, self._token)

    async def insert(self, rows: Rows) -> None:
        """Wait for a concurrent attempt, and raise `IdTakenError` if that has committed."""
        of_id = _of(rows, self.key)
        token = await of_id.insert(MESSAGE, self._identity.value, self._open_reason)
        if token is not None:
            raise IdTakenError(attempt_gid_of(self.key, token))
        # With this row, an id and the gid of a prepared message exclude each other.
        is_message = self._identity is Identity.MESSAGE
        if is_message and await of_id.insert(MESSAGE, ID, ROLLBACK) == MESSAGE:
            raise IdTakenError(None)

    async def complete(self, rows: Rows) -> None:
        """Follow the work, and precede the prepare. Raise if a rollback has undone the claim."""
        of_id = _of(rows, self.key)
        await of_id.complete(self._identity.value, self._open_reason, None, reason=self._token)
        # This is the row that the check-back reads.
        if await _of(rows, self.gid).insert(MESSAGE, ID, MESSAGE) is not None:
            raise BarrierError(f"a check-back has aborted the attempt {self.gid}")

    async def stands(self, rows: Rows, *, is_prepared: bool) -> bool:
        """Return False if a savepoint has undone the claim. Raise if the call has failed."""
        reason = await _of(rows, self.key).read("reason", MESSAGE, self._identity.value)
        if reason not in (self._open_reason, self._token):
            return False
        if reason == self._open_reason or not is_prepared:
            raise UsageError(
                f"the call with the id {self.key} has failed, and the code went on. Let its"
                " exception end the transaction, or put the call into a savepoint"
            )
        return True


def _of(rows: Rows, gid: str) -> Rows:
    return rows.of(Branch.of_message(gid))
