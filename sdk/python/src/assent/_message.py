"""Messages, which the cluster repeats until each receiver has succeeded."""

from collections.abc import AsyncIterator, Sequence
from contextlib import asynccontextmanager
from typing import TypeVar

from . import _checks, _coordinator
from ._attempt import Purpose
from ._barrier import BaseBarrier, Core
from ._cluster import Cluster, ClusterError, public_errors
from ._errors import DuplicateMessageError, OutcomeUnknownError, Reason, RejectedError
from ._json import Object
from ._on_commit import LocalWork, Sending, checked_id
from ._options import MessageOptions, body_of
from ._outbox import Identity
from ._steps import Step, returned_steps, wire_steps

S = TypeVar("S")


def body(cluster: Cluster, gid: str, steps: Sequence[Step], options: MessageOptions) -> Object:
    return body_of("msg", gid, options, MessageOptions, cluster.defaults) | _wire(list(steps))


def _wire(steps: list[Step]) -> Object:
    _checks.require(
        all(step.compensate is None and not step.after for step in steps),
        "a message's step takes neither compensate nor after",
    )
    return wire_steps(steps)


async def send(cluster: Cluster, message: Object) -> None:
    with public_errors():
        await _coordinator.send(cluster, "submit", message)


async def on_commit(
    cluster: Cluster,
    message_id: str,
    local: LocalWork[S, Sequence[Step]],
    check_back: str,
    options: MessageOptions,
) -> bool:
    key = checked_id(message_id, options)
    head = body_of("msg", key, options, MessageOptions, cluster.defaults)
    head["query_prepared"] = _checks.text(check_back, "check_back")
    sending = Sending(
        cluster, Identity.MESSAGE, key, local, lambda steps: head | _wire(returned_steps(steps))
    )
    await sending.run()
    return not sending.is_repeat


@asynccontextmanager
async def transaction(
    cluster: Cluster, message: Object, barrier: BaseBarrier[S], check_back: str, own: object
) -> AsyncIterator[S]:
    gid = message["gid"]
    message = {**message, "query_prepared": _checks.text(check_back, "check_back")}
    duplicate = DuplicateMessageError(f"message {gid} was committed and sent before")
    core = barrier._core.in_session(own, Purpose.MESSAGE)
    core.check_outside_transaction()
    reload = core.database.note_loaded()
    try:
        with public_errors():
            if not await _coordinator.send(cluster, "prepare", message):
                raise duplicate
    except Exception as error:
        if own is None:
            raise
        try:
            # This rolls back the session's earlier writes, which must not commit by themselves.
            async with core.database.begin():
                raise
        finally:
            if error is duplicate:
                await reload()
    has_begun = False
    try:
        async with core.message(gid) as session:
            has_begun = True
            yield session
    except Exception as error:
        is_repeat = isinstance(error, DuplicateMessageError) and not has_begun
        # An exception does not settle it: a commit may have lost its response.
        if await _has_committed(core, gid, error):
            await _submit_committed(cluster, message)
            if is_repeat:
                await reload()
                raise duplicate from None
            raise OutcomeUnknownError(
                f"a local transaction of message {gid} has committed, but this call got {error!r}"
            ) from error
        await _coordinator.abort(cluster, message, error)
        if is_repeat:
            why = f"message {gid} was rolled back, so another attempt needs a new gid"
            raise RejectedError(why, Reason.WRONG_STATE) from None
        raise
    await _submit_committed(cluster, message)


async def _has_committed(core: Core[S], gid: str, cause: Exception) -> bool:
    try:
        return await core.check_back(gid, waits=True)
    except Exception as error:
        why = f"the cluster will check back whether message {gid} has committed, after {cause!r}"
        raise OutcomeUnknownError(why) from error


async def _submit_committed(cluster: Cluster, message: Object) -> None:
    try:
        await _coordinator.send(cluster, "submit", message)
    except ClusterError as error:
        raise OutcomeUnknownError(
            f"the local transaction of message {message['gid']} has committed, but {error.message}",
            error.code,
            is_unavailable=error.reason is Reason.UNAVAILABLE,
        ) from None
