"""The barrier rows of a message with an id, or of a start (docs/internals/protocol.md §10.8).

They do the work of an outbox's unique key. The identity row commits with the local transaction,
and names the attempt that has committed. So at most one attempt commits, and an attempt that does
not commit uses up nothing. Each attempt is a message with a gid of its own.

The identity row is incomplete until the application's code has returned. So no SDK takes a COMMIT
in that code for a message that was sent.
"""

from dataclasses import replace
from enum import Enum

from ._barrier import ID, ROLLBACK
from ._branch import MESSAGE, Branch
from ._errors import BarrierError, UsageError
from ._table import INCOMPLETE, SENT, STARTED, Rows, new_token

_ID_BYTES_MAX = 96


class Identity(Enum):
    """The barrier ids of identity rows."""

    MESSAGE = SENT
    START = STARTED


class IdTakenError(Exception):
    """Rolls back a transaction whose id another transaction has committed."""

    def __init__(self, attempt_gid: str, age: float | None) -> None:
        self.attempt_gid = attempt_gid
        """The id itself, if a prepared message has committed with the id as its gid."""
        self.age = age
        """Of its row, in seconds."""


def attempt_gid_of(key: str, token: str) -> str:
    return f"{key.encode()[:_ID_BYTES_MAX].decode(errors='ignore')}.{token}"


class Claim:
    """The rows of one attempt. Its methods take the rows of any branch in its transaction."""

    def __init__(self, identity: Identity, key: str) -> None:
        self.key = key
        self._identity = identity
        self._token = new_token()
        self._open_reason = f"{INCOMPLETE}:{self._token}"
        self._branch = Branch.of_message(key)
        self.gid = attempt_gid_of(key, self._token)

    async def insert(self, rows: Rows) -> None:
        """Wait for a concurrent attempt, and raise `IdTakenError` if that has committed."""
        await self._insert_identity(rows)
        # With this row, an id and the gid of a prepared message exclude each other.
        fence = _of(rows, self.key)
        is_message = self._identity is Identity.MESSAGE
        if is_message and await fence.insert(MESSAGE, ID, ROLLBACK) == MESSAGE:
            raise IdTakenError(self.key, (await fence.stored(MESSAGE, ID)).age)

    async def _insert_identity(self, rows: Rows) -> None:
        """On MySQL, the databases of a server can share a table, but not their ids.

        If another database owns the row, this one has its own. A row without an owner is shared.
        """
        shared, owner = Branch.of_message(self.key), await rows.owner()
        shared = replace(shared, trans_type=f"{MESSAGE}:{owner}") if owner else shared
        for branch in (shared, replace(shared, branch_id=f"{shared.branch_id}:{owner}")):
            self._branch, of_id = branch, rows.of(branch)
            token = await of_id.insert(MESSAGE, self._identity.value, self._open_reason)
            if token is None:
                return
            trans_type, age = await of_id.stored(MESSAGE, self._identity.value)
            if not owner or branch is not shared or trans_type in (MESSAGE, branch.trans_type):
                raise IdTakenError(attempt_gid_of(self.key, token), age)

    async def complete(self, rows: Rows) -> None:
        """Follow the work, and precede the prepare. Raise if a rollback has undone the claim."""
        of_id = rows.of(self._branch)
        await of_id.complete(self._identity.value, self._open_reason, None, reason=self._token)
        # This is the row that the check-back reads.
        if await _of(rows, self.gid).insert(MESSAGE, ID, MESSAGE) is not None:
            raise BarrierError(f"a check-back has aborted the attempt {self.gid}")

    async def stands(self, rows: Rows, *, is_prepared: bool) -> bool:
        """Return False if a savepoint has undone the claim. Raise if the call has failed."""
        reason = await rows.of(self._branch).read("reason", MESSAGE, self._identity.value)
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
