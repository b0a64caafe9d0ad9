"""Sagas."""

from collections.abc import Sequence
from typing import TypeVar

from . import _checks, _coordinator, _json, _start
from ._checks import Duration, require
from ._cluster import Cluster, ClusterError, public_errors
from ._errors import OutcomeUnknownError, error_of
from ._io import Deadline, pause, run_sync
from ._json import Object
from ._on_commit import LocalWork, checked_id
from ._options import SagaOptions, body_of
from ._records import BACKWARD, Record, State
from ._start import Start
from ._steps import Step, returned_steps, wire_steps

S = TypeVar("S")

_POLL, _POLL_MAX = 0.01, 1.0


async def submit(cluster: Cluster, gid: str, steps: Sequence[Step], options: SagaOptions) -> None:
    with public_errors():
        await _coordinator.submit(cluster, _body(cluster, gid, list(steps), options))


async def run(
    cluster: Cluster, gid: str, steps: Sequence[Step], wait: Duration, options: SagaOptions
) -> None:
    wait = _checks.seconds(wait, "wait")
    body = _body(cluster, gid, list(steps), options)
    # A submit that waits cannot tell a slow service from a cluster that is down.
    body.pop("wait_result", None)
    with public_errors():
        try:
            await _coordinator.submit(cluster, body)
        except ClusterError as error:
            # Only in a rollback is the record known to be this saga's.
            is_refused = error.status == 409 and not error.is_taken
            found = await _coordinator.query(cluster, gid) if is_refused else None
            if found is None or found.state not in BACKWARD:
                raise
    await _await_success(cluster, gid, Deadline(wait))


class AsyncSagaHandle:
    """Reaches a saga that starts on commit."""

    def __init__(self, cluster: Cluster, start: Start) -> None:
        self.gid = start.gid
        self.is_repeat = start.is_repeat
        """An earlier call has committed, so the work of this call has not run."""
        self._cluster = cluster
        self._start = start

    async def result(self, *, wait: Duration = 30) -> None:
        """Wait for the start and the end, and return if the saga has succeeded.

        Raises:
            RolledBackError: The saga has failed, and is undone. The local commit stands.
            GidTakenError: Another transaction has taken the gid. The local commit stands.
            OutcomeUnknownError: It may have succeeded, may still after `wait`, or is not undone.
        """
        deadline = Deadline(_checks.seconds(wait, "wait"))
        await self._start.wait(deadline)
        await _await_success(self._cluster, self.gid, deadline)


class SagaHandle:
    """Is `AsyncSagaHandle` with a blocking call. It is thread-safe."""

    def __init__(self, inner: AsyncSagaHandle) -> None:
        self.gid = inner.gid
        self.is_repeat = inner.is_repeat
        self._inner = inner

    def result(self, *, wait: Duration = 30) -> None:
        run_sync(self._inner.result(wait=wait))


async def on_commit(
    cluster: Cluster,
    gid: str,
    local: LocalWork[S, Sequence[Step]],
    check_back: str,
    options: SagaOptions,
) -> AsyncSagaHandle:
    gid = checked_id(gid, options)
    # An invalid option fails before the work.
    body_of("saga", gid, options, SagaOptions, cluster.receipts)
    start = await _start.on_commit(
        cluster,
        gid,
        local,
        check_back=check_back,
        headers=options.get("headers", {}),
        route="submit",
        body_of_start=lambda steps: _body(cluster, gid, returned_steps(steps), options),
    )
    return AsyncSagaHandle(cluster, start)


async def _await_success(cluster: Cluster, gid: str, deadline: Deadline) -> None:
    with public_errors():
        end = await _await_end(cluster, gid, deadline)
    if end.state is State.FAILED:
        raise error_of(end.failure(), is_undone=not end.has_effects)


async def _await_end(cluster: Cluster, gid: str, deadline: Deadline) -> Record:
    interval = _POLL
    while found := await _coordinator.query(cluster, gid):
        if found.state.is_final:
            return found
        if not await pause(
            cluster.io, min(interval, deadline.left / 2 + _POLL), within=deadline.left
        ):
            now = found.public()
            why = f"{now.waiting_for}: {now.last_error}".removesuffix(": ")
            raise OutcomeUnknownError(f"saga {gid} has not ended yet. It waits for {why}")
        interval = min(2 * interval, _POLL_MAX)
    raise OutcomeUnknownError(f"saga {gid} was submitted, but its record is gone")


def _body(cluster: Cluster, gid: str, steps: list[Step], options: SagaOptions) -> Object:
    body = body_of("saga", gid, options, SagaOptions, cluster.receipts)
    body |= wire_steps(steps, cluster.receipts)
    orders = {}
    for at, step in enumerate(steps):
        require(
            step.compensate is not None or step.pivot or step.read_only,
            "a saga's step needs compensate (a URL or NO_COMPENSATION), pivot or read_only",
        )
        body["steps"][at].setdefault("compensate", "")
        earlier = [one.name for one in steps[:at]]
        for name in step.after:
            require(
                name and earlier.count(name) == 1, f"after must name one earlier step, not {name!r}"
            )
        if step.after:
            orders[str(at)] = [earlier.index(name) for name in step.after]
    if "concurrent" in body:
        body["custom_data"] = _json.encode({"concurrent": True, "orders": orders})
    return body
