"""Makes the effect of a branch happen once, however often and in whatever order its calls arrive.

Each call inserts a row in the same transaction as the effect, and a compensation also inserts the
row of its action. The first insert wins. So a repeat is skipped, a compensation without an action
is empty, and an action after its compensation is skipped. Such an action is no success, because it
may belong to a new transaction under a gid that the cluster has forgotten.

A call's row is incomplete until its work has returned. If that work commits a part of itself and
then fails, every repeat therefore fails too, instead of taking the part for the whole.
"""

import inspect
import uuid
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import AbstractAsyncContextManager, AsyncExitStack, asynccontextmanager
from enum import Enum, auto
from typing import Generic, Protocol, TypeVar, cast

from . import _json
from ._attempt import Attempt, Purpose, setting
from ._branch import MESSAGE, ORIGINS, Branch
from ._errors import BarrierError, RefusalError, UsageError
from ._io import run_sync
from ._scope import Block, Scope, current_scope
from ._table import INCOMPLETE, DeadlockError, Rows, Sql, check_name, qualified, schema
from ._watch import Watch

S = TypeVar("S")
S_co = TypeVar("S_co", covariant=True)
T = TypeVar("T")

ID = "01"
"""A handler is one transaction, so its barrier call is always the first."""

_REFUSED, ROLLBACK = "refused", "rollback"
_DEADLOCK_TRIES_MAX = 10
_GENERATIONS_MAX = 10_000
_RESULT_BYTES_MAX = 1 << 20
_RESULT_PREFIX = '{"value":'


class Local(Sql, Protocol[S_co]):
    """An open transaction of the application's ORM."""

    @property
    def session(self) -> S_co: ...

    @property
    def watch(self) -> Watch: ...

    async def open_savepoints(self) -> None:
        """Send the savepoints that the ORM has held back, so that they cover our statements."""

    async def flush(self) -> None:
        """Write what the ORM has held back. Fail if the transaction must not commit."""


class Database(Protocol[S_co]):
    def begin(self) -> AbstractAsyncContextManager[Local[S_co]]:
        """Commit if the block ends well, and roll back after any exception."""

    def in_session(self, session: object, purpose: Purpose) -> "Database[S_co]":
        """Return a database whose transactions are those of the application's session."""

    def is_in_transaction(self) -> bool: ...

    def in_block(self) -> "tuple[Database[S_co], Block] | None":
        """If the application has begun a transaction, return a database that never commits it."""

    def connections_max(self) -> float:
        """How many connections its pool gives out at once. Infinity if that has no known limit."""

    def is_database_of(self, local: Local[object]) -> bool:
        """Whether a check-back would see what that transaction commits."""

    def session_of(self, session: object) -> object:
        """Return the session that a registry, such as a `scoped_session`, stands for."""

    def note_loaded(self) -> Callable[[], Awaitable[None]]:
        """Return a function that loads the session's present objects again after a rollback."""

    def is_own_session(self, value: object) -> bool:
        """Whether it is a session on the barrier's engine."""

    def is_session(self, annotation: object) -> bool:
        """Whether a handler's parameter of this type stands for the barrier's session."""


class CompensatedError(RefusalError):
    """An action or a try has come after its compensation. No handler can catch it."""


class Results(Enum):
    """Whether a handler has results."""

    NEVER = auto()
    MAYBE = auto()
    ALWAYS = auto()


class Core(Generic[S]):
    def __init__(self, database: Database[S], table: str, *, is_in_session: bool = False) -> None:
        self.database = database
        self.table = self._given_table = table
        self._is_in_session = is_in_session
        self.has_database_id = False
        self.block: Block | None = None

    def in_session(self, session: object, purpose: Purpose) -> "Core[S]":
        if session is None:
            return self
        return Core(self.database.in_session(session, purpose), self.table, is_in_session=True)

    def in_open_block(self) -> "Core[S]":
        """Join the transaction that the application has begun, if there is one."""
        if Watch.is_nested() or (found := self.database.in_block()) is None:
            self.check_outside_transaction()
            return self
        joined = Core(found[0], self.table, is_in_session=True)
        joined.block = found[1]
        return joined

    async def create_table(self) -> None:
        async with self.database.begin() as local:
            for statement in schema(self.table, is_mysql=local.is_mysql):
                await local.execute(statement, {})
        await self.database_id()

    async def database_id(self) -> str:
        """Return the random id of the table, to which check-backs are addressed."""

        async def read(rows: Rows) -> str:
            return await rows.database_id() or await rows.create_database_id()

        found = await self._alone(Branch.of_message("-"), read)
        self.has_database_id = True
        return found

    def check_outside_transaction(self) -> None:
        if Watch.is_nested() or self.database.is_in_transaction():
            raise UsageError(
                "a barrier begins its own transaction, but one is active, whose rollback would not"
                " undo it. Leave that block, or with ATOMIC_REQUESTS use non_atomic_requests"
            )

    async def run(
        self,
        branch: Branch,
        attempt: Attempt,
        results: Results,
        work: Callable[[Local[S], Rows], Awaitable[str | None]],
        *,
        try_has_barrier: bool,
    ) -> str | None:
        """Return the JSON result of the call that has taken effect, if that has one."""
        self.check_outside_transaction()
        reason = _new_open_reason()
        async with self.begin(branch, lambda rows: _enter(rows, reason)) as (scope, rows, runs):
            local = scope.local
            if not runs:
                return await _result_of_repeat(rows, results)
            if branch.op == "confirm":
                await _check_try(rows, try_has_barrier)
            with local.watch.running(attempt):
                result = await work(local, rows)
            await _complete(rows, reason, result)
            attempt.before_commit()
        return result

    async def once(self, key: str, work: Callable[[S], Awaitable[object]]) -> bool:
        async def in_barrier(local: Local[S], _: Rows) -> None:
            await work(local.session)
            await local.flush()

        # Like the receiver of a message, a job may be tried again after a refusal.
        branch, attempt = Branch(key, MESSAGE, "job", "action"), Attempt()
        with attempt.running():
            await self.run(branch, attempt, Results.NEVER, in_barrier, try_has_barrier=True)
        return attempt.has_committed

    async def check_back(self, gid: str, database_id: str = "") -> bool:
        """Return whether a message's local transaction has committed. If not, it never will.

        It raises `OngoingError` while that transaction is open.
        """

        async def rule_out(rows: Rows) -> str | None:
            if database_id and (own := await rows.database_id()) != database_id:
                raise BarrierError(
                    f"the local transaction of {gid} has run in the database {database_id},"
                    f" and this barrier is on the database {own}"
                )
            async with rows.waiting_briefly():
                return await rows.insert(MESSAGE, ID, ROLLBACK)

        return await self._alone(Branch.of_message(gid), rule_out) not in (None, ROLLBACK)

    async def settle_refusal(self, branch: Branch) -> bool:
        """Follow the rollback of a refused call, and return whether the refusal is on record."""
        return await self._alone(branch, _settle_refusal)

    async def _alone(self, branch: Branch, work: Callable[[Rows], Awaitable[T]]) -> T:
        async with self.begin(branch, work) as (_, _, result):
            return result

    @asynccontextmanager
    async def begin(
        self, branch: Branch, first: Callable[[Rows], Awaitable[T]]
    ) -> AsyncIterator[tuple[Scope[S], Rows, T]]:
        """Retry a deadlock, with which InnoDB ends some of the duplicates that wait for one row.

        Only `first` is retried, because the block may have effects outside the transaction.
        """
        for tries in range(1, _DEADLOCK_TRIES_MAX + 1):
            try:
                async with AsyncExitStack() as attempt:
                    local = await attempt.enter_async_context(self.database.begin())
                    if self._is_in_session and "." not in self.table:
                        # A refusal is stored after a rollback, which ends a tenant's search path.
                        self.table = await qualified(local, self.table)
                    rows = Rows(local, self.table, branch)
                    await rows.check_transaction()
                    value = await first(rows)
                    transaction = attempt.pop_all()
                break
            except DeadlockError:
                # The rollback has undone what the application had set up in its session.
                if tries == _DEADLOCK_TRIES_MAX or self._is_in_session:
                    raise
        scope = Scope(local, self._given_table, self.table, self.block)
        try:
            async with transaction:
                with setting(current_scope, cast(Scope[object], scope)):
                    yield scope, rows, value
                for member in scope.members:
                    await member.before_commit()
        except Exception as error:
            for member in scope.members:
                await member.after_end(error)
            raise
        for member in scope.members:
            if self.block:
                self.block.on_end(member.after_block)
            else:
                await member.after_end(None)


class BaseBarrier(Generic[S]):
    def __init__(self, database: Database[S], table: str) -> None:
        self._core = Core(database, check_name(table))


class SyncBaseBarrier(BaseBarrier[S]):
    def create_table(self) -> None:
        """Create the table and its schema, if they are missing."""
        run_sync(self._core.create_table())

    def once(self, key: str, work: Callable[[S], object]) -> bool:
        """Run a job in a transaction, or return False if one with this key has committed.

        `work` gets the session, which is None in Django.
        """

        async def blocking(session: S) -> None:
            if inspect.isawaitable(work(session)):
                raise UsageError("this barrier cannot await its work. Use an AsyncBarrier")

        return run_sync(self._core.once(key, blocking))


class AsyncBaseBarrier(BaseBarrier[S]):
    async def create_table(self) -> None:
        """Create the table and its schema, if they are missing."""
        await self._core.create_table()

    async def once(self, key: str, work: Callable[[S], Awaitable[object]]) -> bool:
        """Run a job in a transaction, or return False if one with this key has committed."""
        return await self._core.once(key, work)


def _new_open_reason() -> str:
    """The token tells this call's row from one that a repeat has inserted after a rollback."""
    return f"{INCOMPLETE}:{uuid.uuid4().hex}"


async def _enter(rows: Rows, open_reason: str) -> bool:
    """Insert the rows, and return whether the call runs."""
    branch = rows.branch
    is_empty = branch.undoes and await rows.insert(ORIGINS[branch.op], ID, branch.op) is None
    is_claimed = branch.has_final_refusal or await _claim(rows)
    found = await rows.insert(branch.op, ID, branch.op if is_empty else open_reason)
    if found == _REFUSED:
        if await _may_have_gone_on(rows):
            raise _fallback_of_another(branch)
        raise RefusalError(f"{branch} was refused in an earlier request")
    _check_records(branch, is_first=found is None, is_empty=is_empty)
    if found is not None and await _is_compensated(rows, branch.op, found):
        raise CompensatedError(
            f"{branch} was compensated under this gid before, so it was not run. Use a new gid"
        )
    runs = found is None and not is_empty
    if runs and not is_claimed:
        raise _fallback_of_another(branch)
    return runs


async def _is_compensated(rows: Rows, op: str, reason: str) -> bool:
    """Take the reason in the row of `op`, which an empty compensation may have inserted."""
    undoing = [one for one, origin in ORIGINS.items() if origin == op]
    if reason in undoing:
        return True
    for one in undoing:
        # A stored refusal also inserts these rows, with another reason.
        if await rows.reason(one, ID) == one:
            return True
    return False


async def _check_try(rows: Rows, has_barrier: bool) -> None:
    """A confirm without its try would spend what was never reserved."""
    found = await rows.reason("try", ID)
    if found is None and has_barrier:
        raise BarrierError(
            f"the try before {rows.branch} has not committed in this barrier, so the confirm was"
            " not run. If the try uses none, give the confirm try_has_barrier=False, and the cancel"
            ' no barrier. Otherwise settle the step by hand, and use "assent txn resolve"'
        )
    if found == _REFUSED or (found is not None and await _is_compensated(rows, "try", found)):
        raise BarrierError(
            f"the try before {rows.branch} was refused or cancelled, so the confirm was not run."
            ' Settle the step by hand, and use "assent txn resolve"'
        )


def _check_records(branch: Branch, *, is_first: bool, is_empty: bool) -> None:
    if any(recorded != ID for recorded in branch.recorded_ids):
        problem = f"a handler with several barrier calls has served {branch}, and this one has one"
    elif is_first and branch.undoes and not is_empty and branch.is_reused:
        problem = f"the gid was used before, so {branch} might undo the earlier workflow's action"
    elif is_first and (is_empty or not branch.undoes) and ID in branch.recorded_ids:
        lost = ORIGINS.get(branch.op, branch.op)
        problem = f"the barrier has lost its record of the {lost}, or that used none, for {branch}"
    else:
        return
    raise BarrierError(
        f'{problem}. It was not run. Settle the step by hand, and use "assent txn resolve"'
    )


async def _claim(rows: Rows) -> bool:
    """Compete for the row with which other SDKs mark a refusal whose handler may fall back.

    Return False if such a marker stands.
    """
    op = rows.branch.op
    for generation in range(1, _GENERATIONS_MAX + 1):
        suffix = "" if generation == 1 else f".{generation}"
        if not (await rows.insert(op, f"{ID}-pending{suffix}", op) or "").startswith("pending:"):
            return True
        if await rows.reason(op, f"{ID}-ended{suffix}") is None:
            break
    return False


async def _may_have_gone_on(rows: Rows) -> bool:
    """Whether a handler of another SDK may have paid in another way after a stored refusal."""
    op = rows.branch.op
    if await rows.reason(op, f"{ID}-on") == "went-on":
        return True
    is_marked = (await rows.reason(op, f"{ID}-pending") or "").startswith("pending:")
    return is_marked and await rows.reason(op, f"{ID}-ended") is None


def _fallback_of_another(branch: Branch) -> BarrierError:
    return BarrierError(
        f"a handler of another SDK has refused {branch}, and may have gone on to a fallback. Let"
        " that handler serve the call, or if it did nothing, delete the rows whose barrier_id"
        f" begins with {ID}-"
    )


async def _settle_refusal(rows: Rows) -> bool:
    """Store a final refusal, so that no delayed attempt takes effect."""
    branch = rows.branch
    if not branch.has_final_refusal:
        found = await rows.reason(branch.op, ID)
    elif (found := await rows.insert(branch.op, ID, _REFUSED)) is None:
        # With these rows, every client skips the compensation.
        for undoing, origin in ORIGINS.items():
            if origin == branch.op:
                await rows.insert(undoing, ID, "action-refused")
        return True
    if found is not None and found != _REFUSED and ORIGINS.get(found) != branch.op:
        raise BarrierError(f"another request has made {branch}, so this one cannot refuse it")
    return found == _REFUSED


async def _complete(rows: Rows, open_reason: str, result: str | None) -> None:
    stored = None if result is None else f"{_RESULT_PREFIX}{_json.in_ascii(result)}}}"
    if stored and len(stored) > _RESULT_BYTES_MAX:
        raise BarrierError(f"a result has at most {_RESULT_BYTES_MAX} bytes, not {len(stored)}")
    await rows.complete(ID, open_reason, stored)


async def _stored_result(rows: Rows, op: str) -> str | None:
    text = await rows.read("result", op, ID) or ""
    if text.startswith(_RESULT_PREFIX) and len(_json.object_in(text)) == 1:
        # It is not parsed, so that its numbers keep their digits.
        return text[len(_RESULT_PREFIX) : -1]
    return _json.encode(_json.object_in(text).get("value")) if text.startswith("{") else None


async def _result_of_repeat(rows: Rows, results: Results) -> str | None:
    branch = rows.branch
    if results is Results.NEVER:
        return None
    result = await _stored_result(rows, branch.op)
    if result is not None or branch.undoes or results is Results.MAYBE:
        return result
    raise BarrierError(f"{branch} has taken effect without a result")


async def action_result(rows: Rows) -> str:
    """Return what the action or the try has stored, for its compensation, cancel or confirm."""
    branch = rows.branch
    origin = "try" if branch.op == "confirm" else ORIGINS.get(branch.op)
    if origin is None:
        raise UsageError(f"{branch} follows no action, so it has no ActionResult")
    if (result := await _stored_result(rows, origin)) is None:
        raise BarrierError(f"the {origin} before {branch} has stored no result")
    return result
