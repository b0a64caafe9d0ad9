"""The barrier rows of a message with an id, or of a start (docs/internals/protocol.md §10.8).

They do the work of an outbox's unique key. The identity row commits with the local transaction,
and names the attempt that has committed. So at most one attempt commits, and an attempt that does
not commit uses up nothing. Each attempt is a message with a gid of its own.
"""

import secrets
import string
from enum import Enum

from ._barrier import ID, ROLLBACK, complete, new_open_reason
from ._branch import MESSAGE, Branch
from ._errors import BarrierError, UsageError
from ._table import Rows

_ID_BYTES_MAX = 96
_TOKEN_CHARS = 22
_ALPHABET = string.ascii_letters + string.digits


class Identity(Enum):
    """The barrier ids of identity rows."""

    MESSAGE = "01-sent"
    START = "01-started"


class IdTakenError(Exception):
    """Rolls back a transaction whose id another transaction has committed."""

    def __init__(self, attempt_gid: str | None) -> None:
        self.attempt_gid = attempt_gid
        """None if `message_transaction` has committed under the id."""


def attempt_gid_of(key: str, token: str) -> str:
    return f"{key.encode()[:_ID_BYTES_MAX].decode(errors='ignore')}.{token}"


class Claim:
    """The rows of one attempt. Its methods take the rows of any branch in its transaction."""

    def __init__(self, identity: Identity, key: str) -> None:
        self.key = key
        self._identity = identity
        self._token = "".join(secrets.choice(_ALPHABET) for _ in range(_TOKEN_CHARS))
        self._open_reason = new_open_reason()
        self.gid = attempt_gid_of(key, self._token)

    async def insert(self, rows: Rows) -> None:
        """Wait for a concurrent attempt, and raise `IdTakenError` if that has committed."""
        of_id = _of(rows, self.key)
        if (token := await of_id.insert(MESSAGE, self._identity.value, self._token)) is not None:
            gid = attempt_gid_of(self.key, token)
            # It raises if a stored procedure has committed only a part of that attempt.
            await _of(rows, gid).reason(MESSAGE, ID)
            raise IdTakenError(gid)
        # With this row, an id and the gid of a `message_transaction` exclude each other.
        is_message = self._identity is Identity.MESSAGE
        if is_message and await of_id.insert(MESSAGE, ID, ROLLBACK) == MESSAGE:
            raise IdTakenError(None)
        if await _of(rows, self.gid).insert(MESSAGE, ID, self._open_reason) is not None:
            raise BarrierError(f"a check-back has aborted the attempt {self.gid}")

    async def complete(self, rows: Rows) -> None:
        await complete(_of(rows, self.gid), self._open_reason, None)

    async def stands(self, rows: Rows) -> bool:
        """Return False if a savepoint has undone the claim. Raise if the claim is incomplete."""
        if await _of(rows, self.key).read("reason", MESSAGE, self._identity.value) != self._token:
            return False
        if await _of(rows, self.gid).read("reason", MESSAGE, ID) != MESSAGE:
            raise UsageError(
                f"the call with the id {self.key} has failed, and the code went on. Let its"
                " exception end the transaction, or put the call into a savepoint"
            )
        return True


def _of(rows: Rows, gid: str) -> Rows:
    return rows.of(Branch.of_message(gid))
