"""Prepares, submits and aborts.

The cluster refuses the retry of a decided transaction, and a waiting submit that does not succeed
at once, so only its record tells what a 409 means.
"""

import logging
import re

from . import _json
from ._attempt import is_repeatable, note_sent
from ._cluster import Cluster, ClusterError
from ._errors import OutcomeUnknownError, TccRolledBackError, error_of
from ._json import Object
from ._options import remembered
from ._records import BACKWARD, FORWARD, Failure, Record, State

_log = logging.getLogger("assent")

_REASON_MAX = 250
# dtm sends no code. It matches only at the start, which no participant writes.
_was_there = re.compile(r"current status '(succeed|submitted)', cannot ").match
_NEW_GID = (
    "To try again after this error, and after no other, use a new gid that is derived from an"
    " attempt counter"
)
_INCOMPARABLE = "it was used before, and its content cannot be compared"


async def query(cluster: Cluster, gid: str) -> Record | None:
    try:
        response = await cluster.get(cluster.query_route(gid))
        return None if response.get("transaction", {}) is None else Record(response)
    except ClusterError as error:
        # A failed read must not be taken for a transaction that has done nothing.
        raise error.with_unknown(True) from None


async def _send(cluster: Cluster, route: str, body: Object) -> Object:
    if route in ("prepare", "submit"):
        note_sent(body["gid"])
        # A call can be retried for longer than the cluster keeps a finished transaction.
        if is_repeatable(body["gid"]):
            body = remembered(body)
    # Any server can respond with 200.
    if (response := await cluster.post(route, body)).get("dtm_result") != "SUCCESS":
        raise ClusterError.malformed("its dtm_result is not SUCCESS")
    return response


async def send_tcc(cluster: Cluster, route: str, body: Object) -> bool:
    """Return False if it was submitted before. Only its gid identifies a TCC.

    A rollback raises the same error at the prepare, at a registration and at the submit.
    """
    try:
        await _send(cluster, route, body)
    except ClusterError as error:
        if error.code == "ALREADY_ROLLED_BACK":
            failure = Failure(gid=body["gid"], kind="failed", reason=error.message)
        else:
            # Without the record, a 409 does not tell what has become of the tries.
            doubt = error.with_unknown(True) if error.status == 409 else error
            found = await _record_after(cluster, doubt, body)
            if _is_done(body, found):
                return False
            if found.state not in BACKWARD:
                is_rejected = route == "registerBranch" and found.state is State.PREPARED
                raise (error if is_rejected else doubt) from None
            failure = found.failure()
            if found.has_effects:
                raise error_of(failure, is_undone=False) from None
        message = f"{failure.gid} was rolled back: {failure.reason}"
        if route == "prepare":
            message += f". {_NEW_GID}"
        raise TccRolledBackError(message, failure, error.code) from None
    return True


async def submit(cluster: Cluster, body: Object) -> None:
    """Submit a saga or a message. It also returns if the same was submitted before."""
    try:
        await _send(cluster, "submit", body)
    except ClusterError as error:
        found = await _record_after(cluster, error, body)
        if not _is_complete(found):
            if found.type == "saga" and not error.is_unknown and _was_there(error.message):
                raise error.as_taken(found.gid, _INCOMPARABLE, found.state) from None
        elif _is_done(body, found):
            return
        raise _by_state(error, found) from None


async def abort(cluster: Cluster, body: Object, cause: BaseException) -> None:
    """Abort a TCC. If that fails, the cluster's timeout decides."""
    gid = body["gid"]
    try:
        reply = await _send(
            cluster, "abort", {**body, "rollback_reason": repr(cause)[:_REASON_MAX]}
        )
    except ClusterError as error:
        found = await _find(cluster, gid) if error.status == 409 else None
        if (found and found.state in FORWARD) or _was_there(error.message):
            message = f"another call has submitted {gid}, although this one got {cause!r}"
            raise OutcomeUnknownError(message) from cause
        if found and found.state in BACKWARD and found.has_effects:
            raise error_of(found.failure(), is_undone=False) from cause
        if not found or found.state not in BACKWARD:
            if isinstance(cause, Exception) and is_repeatable(gid):
                message = f"the abort of {gid} has failed, so a retry may commit it"
                raise OutcomeUnknownError(f"{message}, after {cause!r}") from cause
            _log.warning(
                "the abort of %s has failed, so its timeout decides: %s", gid, error.message
            )
    else:
        if reply.get("outcome") != "none":
            await _check_undone(cluster, gid, cause)


async def _check_undone(cluster: Cluster, gid: str, cause: BaseException) -> None:
    found = await _find(cluster, gid)
    if found is None:
        raise OutcomeUnknownError(
            f"{gid} is aborted after {cause!r}, but may leave effects"
        ) from cause
    if found.has_effects:
        raise error_of(found.failure(), is_undone=False) from cause


async def _find(cluster: Cluster, gid: str) -> Record | None:
    try:
        return await query(cluster, gid)
    except ClusterError:
        return None


async def _record_after(cluster: Cluster, error: ClusterError, body: Object) -> Record:
    """Return the record that explains a 409, unless that is missing or has other content."""
    gid = body["gid"]
    if error.status != 409:
        raise error
    found = await _find(cluster, gid)
    if error.is_taken:
        raise error.as_taken(gid, error.message, found.state if found else None)
    if found is None:
        raise error.with_unknown(error.outcome != "none")
    if _differs(body, found):
        raise error.as_taken(gid, f"it belongs to a {found.type} with other content", found.state)
    return found


def _by_state(error: ClusterError, found: Record) -> ClusterError:
    return error.with_unknown(found.state not in BACKWARD or found.has_effects)


def _is_done(body: Object, found: Record) -> bool:
    return found.state is State.SUCCEEDED or (
        found.state is State.RUNNING and "wait_result" not in body
    )


def _is_complete(found: Record) -> bool:
    """The record lacks steps and payloads that are too large for the response."""
    return "steps" in found.fields and "payloads" in found.fields


def _differs(body: Object, found: Record) -> bool:
    """Compare only the work, because a retry may have other options."""
    if body["trans_type"] != found.type:
        return True
    if "steps" not in body:
        return False
    stored = {**body, **found.fields}
    return stored["payloads"] != body["payloads"] or _work_of(stored) != _work_of(body)


def _work_of(transaction: Object) -> list[object]:
    def inputs(value: str | Object) -> Object:
        return _json.object_in(value) if isinstance(value, str) else value

    return [
        (
            step.get("action", ""),
            step.get("compensate", ""),
            inputs(step.get("inputs", {})),
            inputs(step.get("compensate_inputs", {})),
        )
        for step in transaction["steps"]
    ]
