"""One attempt of a message with an id, or of a start (docs/internals/protocol.md §10.8).

It claims the id, runs the application's code, prepares, commits and submits. The transaction
commits only after the cluster has accepted the content. Only the barrier's answer aborts an
attempt, and after the commit no failure of the cluster is an error: the check-back delivers.
"""

import logging
import re
from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from typing import Any, Generic, TypeVar, cast

from . import _checks
from ._attempt import Purpose, is_repeatable, open_attempt
from ._barrier import Core
from ._branch import MESSAGE, Branch
from ._cluster import Cluster, ClusterError
from ._errors import (
    AlreadyCommittedError,
    AssentError,
    GidTakenError,
    OutcomeUnknownError,
    Reason,
    RejectedError,
    UsageError,
)
from ._json import Object
from ._outbox import Claim, Identity, IdTakenError
from ._records import State
from ._scope import Block, Scope, current_scope
from ._table import Rows
from ._watch import Watch

S = TypeVar("S")
T = TypeVar("T")

_log = logging.getLogger("assent")

_REQUEST_SECONDS_MAX = 5.0
"""A prepare holds a connection and its locks."""
_RESUBMIT_SECONDS_MAX = 1.0
_REASON_MAX = 250
_DOWN = ClusterError("the cluster is down", Reason.UNAVAILABLE, False)


@dataclass(frozen=True)
class LocalWork(Generic[S, T]):
    """The application's part."""

    core: Core[S]
    session: object
    work: Callable[[S], Awaitable[T]]


def checked_id(key: str, options: Any) -> str:
    """Reject what cannot be known before the commit, and return the id."""
    _checks.require(
        options.get("on_conflict") != "refuse",
        "on_conflict='refuse' cannot be used on commit, because the refusal would come after it",
    )
    _checks.require(
        not options.get("wait_for_branches"),
        "wait_for_branches cannot be used on commit, because the call succeeds with the commit",
    )
    attempt = open_attempt()
    return attempt.id_on_commit(_checks.gid(key)) if attempt else _checks.gid(key)


def bare_message(gid: str) -> Object:
    return {"gid": gid, "trans_type": MESSAGE}


class Sending(Generic[S, T]):
    """`request_of` makes the request that prepares the work's result, without its gid."""

    def __init__(
        self,
        cluster: Cluster,
        identity: Identity,
        key: str,
        local: LocalWork[S, T],
        request_of: Callable[[T], Object],
    ) -> None:
        self._cluster = cluster
        self._is_start = identity is Identity.START
        self._claim = Claim(identity, key)
        self._local = local
        self._request_of = request_of
        self._rows: Rows | None = None
        self._outage: ClusterError | None = None
        self._failure_count = 0
        self._prepared: Object | None = None
        self._stands = True
        self.attempt_gid = self._claim.gid
        """After a repeat, that of the attempt that has committed."""
        self.is_repeat = False
        self._block: Block | None = None
        self._table = local.core.table
        """The table of its rows. A tenant's session may have another than the barrier's engine."""
        self._has_ended = False
        self.has_committed: bool | None = None
        """None while that is unknown."""

    @property
    def is_open(self) -> bool:
        """Its transaction has not ended."""
        return not self._has_ended and (self._block is None or self._block.is_open)

    async def run(self) -> None:
        if (scope := self._scope_to_join()) is not None:
            await self._join(scope)
            return
        core = self._local.core.in_session(self._local.session, Purpose.MESSAGE).in_open_block()
        follows_new_call = core.block is not None and core.block.has_calls
        reload = core.database.note_loaded()
        await self._await_cluster()
        # An id that an attempt creates is lost with its rollback.
        if self._local.session is None and not core.block and not core.has_database_id:
            await core.database_id()
        try:
            await self._transact(core)
        except IdTakenError as taken:
            if follows_new_call:
                # The earlier call in this transaction may itself have taken the id, so the attempt
                # that has the id must not be submitted.
                raise UsageError(
                    f"the id {self._claim.key} is taken, but an earlier call in this transaction"
                    " was new, so nothing in this block commits. Use each id once, and give calls"
                    " that are not always repeated together their own transactions"
                ) from None
            self.is_repeat, self._has_ended, self.has_committed = True, True, True
            await reload()
            self.attempt_gid = taken.attempt_gid
            await _resubmit(self._cluster, self._claim.key, taken)
            if core.block and not core.block.can_skip_repeat:
                # The code around this call must not commit a second time.
                raise AlreadyCommittedError(
                    f"an earlier transaction has committed with the id {self._claim.key}, so this"
                    " one rolls back. Report the work as done"
                ) from None
        except Exception as error:
            key = self._claim.key
            if self._prepared is None or self.has_committed is False:
                raise
            if self.has_committed is None:
                raise OutcomeUnknownError(
                    f"the local transaction may have committed, and a retry with the id {key}"
                    f" tells. This call got {error!r}"
                ) from error
            _log.warning("the transaction of %s has committed despite an error", key, exc_info=True)

    async def _await_cluster(self) -> None:
        """If the cluster may be down, wait for it without a connection."""
        cluster = self._cluster
        if cluster.prepares.suggest_outage:
            try:
                route = cluster.query_route(self._claim.gid)
                await cluster.briefly(route, None, _REQUEST_SECONDS_MAX)
            except ClusterError as error:
                self._outage = error if error.reason is Reason.UNAVAILABLE else None
        self._failure_count = cluster.prepares.failure_count

    def _check_cluster(self) -> None:
        """A prepare may have found an outage while this attempt was queued for its connection."""
        prepares = self._cluster.prepares
        has_failed_since = prepares.has_failed and prepares.failure_count != self._failure_count
        if self._outage is not None or has_failed_since:
            raise self._not_prepared(self._outage or _DOWN)

    def _scope_to_join(self) -> Scope[S] | None:
        scope, session = current_scope.get(), self._local.session
        if scope is None or not scope.local.watch.is_active:
            return None
        database = self._local.core.database
        is_named = session is not None and database.session_of(session) is scope.local.session
        if not is_named and not Watch.is_nested():
            if session is not None:
                return None
            # The task may belong to that transaction, or may only have inherited its context.
            raise UsageError(
                "this task or thread was started in a barrier's transaction, which is still open."
                " Make the call in the handler itself, or pass the session that you mean"
            )
        if session is not None and not is_named:
            raise UsageError("a barrier's transaction is open, so session must be its session")
        return cast(Scope[S], scope)

    async def _transact(self, core: Core[S]) -> None:
        branch = Branch.of_message(self._claim.gid)
        async with core.begin(branch, self._claim.insert) as (scope, rows, _):
            self._check_barrier(scope)
            self._enlist(scope)
            with scope.local.watch.running():
                # The id is claimed first, so a repeat needs no cluster.
                self._check_cluster()
                content = await self._local.work(scope.local.session)
                await scope.local.flush()
                request = self._request_of(content)
            await self._finish(rows, request)

    async def _join(self, scope: Scope[S]) -> None:
        self._check_barrier(scope)
        await scope.local.open_savepoints()
        self._rows = rows = scope.rows(Branch.of_message(self._claim.gid))
        self._enlist(scope)
        try:
            await self._claim.insert(rows)
        except IdTakenError:
            # The enclosing code has already run, so this call cannot be skipped as a repeat.
            scope.local.watch.fail(
                f"another transaction has committed with the id {self._claim.key}, so this one"
                " cannot. In a handler, use call.derive_gid(name)"
            )
        # The transaction has its connection already, so only one at a time waits for the cluster.
        if self._cluster.prepares.are_retrying:
            raise self._not_prepared(_DOWN)
        await self._finish(rows, self._request_of(await self._local.work(scope.local.session)))

    def _enlist(self, scope: Scope[S]) -> None:
        scope.members.append(self)
        self._block, self._table = scope.block, scope.qualified_table

    async def _finish(self, rows: Rows, request: Object) -> None:
        await self._claim.complete(rows)
        address = await _addressed(request["query_prepared"], rows)
        await self._prepare({**request, "query_prepared": address})

    def _check_barrier(self, scope: Scope[S]) -> None:
        core = self._local.core
        if scope.table != core.table or not core.database.is_database_of(scope.local):
            raise UsageError(
                "the transaction has another database or table than the barrier, so the check-back"
                " would not see its commit. Pass the barrier of that transaction"
            )

    async def _prepare(self, request: Object) -> None:
        request = {**request, "gid": self._claim.gid}
        route = "prepareStart" if self._is_start else "prepare"
        prepares = self._cluster.prepares
        try:
            with prepares.watching():
                await _change(self._cluster, route, request, _REQUEST_SECONDS_MAX)
        except ClusterError as error:
            prepares.has_failed = error.reason is Reason.UNAVAILABLE
            prepares.failure_count += prepares.has_failed
            raise self._not_prepared(error) from None
        prepares.has_failed = False
        self._prepared = request

    def _not_prepared(self, error: ClusterError) -> AssentError:
        """Whatever has become of the request, this transaction does not commit."""
        key, why = self._claim.key, error.message
        if error.is_taken or error.code.startswith("ALREADY_"):
            message = f"nothing has committed, because the gid {key} is taken: {why}"
            return GidTakenError(message, error.code)
        message = f"nothing has committed, and a retry with the id {key} is safe: {why}"
        reason = Reason.UNAVAILABLE if error.is_unknown else error.reason
        if is_repeatable(key):
            # A retry of the handler may commit, so this attempt must not pay in another way.
            is_unavailable = reason is Reason.UNAVAILABLE
            return OutcomeUnknownError(message, error.code, is_unavailable=is_unavailable)
        return RejectedError(message, reason, error.code)

    async def before_commit(self) -> None:
        if self._rows is not None:
            is_prepared = self._prepared is not None
            self._stands = await self._claim.stands(self._rows, is_prepared=is_prepared)

    async def after_end(self, error: Exception | None) -> None:
        # An exception does not settle it: a commit may have lost its response.
        why = repr(error) if error else "a savepoint was rolled back"
        await self._settle(why, is_certain=error is None)

    async def after_block(self) -> None:
        # A savepoint may have undone the call, and PostgreSQL's COMMIT can roll back in silence.
        if not self._has_ended:
            await self._settle("the caller's transaction was rolled back", is_certain=False)

    async def _settle(self, why: str, *, is_certain: bool) -> None:
        self._has_ended, gid = True, self._claim.gid
        if self._prepared is None:
            self.has_committed = False
            return
        try:
            core = Core(self._local.core.database, self._table)
            self.has_committed = self._stands if is_certain else await core.check_back(gid)
        except Exception as unsettled:
            _log.warning("the cluster will check back whether %s has committed: %r", gid, unsettled)
            return
        if not self.has_committed:
            route, request = "abort", bare_message(gid) | {"rollback_reason": why[:_REASON_MAX]}
        else:
            route, request = "submit", bare_message(gid) if self._is_start else self._prepared
        try:
            await _change(self._cluster, route, request, _REQUEST_SECONDS_MAX)
        except Exception as lost:
            why = lost.message if isinstance(lost, ClusterError) else repr(lost)
            _log.warning("the %s of %s has failed, so its check-back decides: %s", route, gid, why)


async def _addressed(check_back: str, rows: Rows) -> str:
    """Add the id of this transaction's database, so that no other database answers."""
    found = await rows.database_id()
    database_id = found or await rows.create_database_id()
    if re.fullmatch(r"queue:[^/]+", check_back):
        return f"{check_back}?barrier={address_of_database(database_id)}"
    # A rollback would undo a new id, and gRPC has no query.
    if found is None or not check_back.startswith(("http:", "https:")):
        return check_back
    url = check_back.partition("#")[0]
    return f"{url}{'&' if '?' in url else '?'}barrier_db={database_id}"


def address_of_database(database_id: str) -> str:
    """What a worker polls for, to get the check-backs of this database."""
    return f"db:{database_id}"


async def _resubmit(cluster: Cluster, key: str, taken: IdTakenError) -> None:
    """Raise if a restore may have lost the attempt."""
    gid, age = taken.attempt_gid, taken.age
    # A prepared message is submitted only by its own sender.
    found = await submit_if_prepared(cluster, gid, submits=gid != key)
    gaps = found.get("restore_gaps", ())
    if any(age is None or gap["min_age"] <= age <= gap["max_age"] for gap in gaps):
        raise OutcomeUnknownError(
            f"the local transaction with the id {key} has committed, but the cluster was restored"
            f" from a backup that lacks {gid}, so its content may never have run."
            " Reconcile it by hand"
        )


async def submit_if_prepared(cluster: Cluster, gid: str, *, submits: bool = True) -> Object:
    """Spare a committed attempt the wait for its check-back, and return the query's response."""
    found: Object = {}
    try:
        # The submit of a gid that the cluster has forgotten would create an empty message.
        found = await cluster.briefly(cluster.query_route(gid), None, _RESUBMIT_SECONDS_MAX)
        if submits and (found.get("transaction") or {}).get("status") == State.PREPARED.value:
            await _change(cluster, "submit", bare_message(gid), _RESUBMIT_SECONDS_MAX)
    except ClusterError as error:
        _log.debug("the check-back of %s decides, if it is due: %s", gid, error.message)
    return found


async def _change(cluster: Cluster, route: str, body: Object, seconds: float) -> None:
    # Any server can respond with 200.
    if (await cluster.briefly(route, body, seconds)).get("dtm_result") != "SUCCESS":
        raise ClusterError.malformed("its dtm_result is not SUCCESS")
