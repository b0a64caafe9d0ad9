"""Lists workflows by name and label."""

from collections.abc import AsyncGenerator, Collection, Iterator, Mapping
from contextlib import aclosing
from dataclasses import dataclass
from datetime import datetime, timezone
from typing import Any
from urllib.parse import quote, urlencode

from . import _checks
from ._cluster import Cluster, public_errors
from ._io import SyncContext, run_sync
from ._json import Object
from ._records import State, state_in
from ._workflows import Workflow

_PAGE_SIZE = 100


@dataclass(frozen=True, kw_only=True)
class WorkflowSummary:
    """One entry of a list. `client.workflow` gives its handle."""

    gid: str
    name: str
    state: State
    labels: Mapping[str, str]
    is_cancelled: bool
    is_stuck: bool
    """A step or the function has failed, and is being retried or waits for an operator."""
    parent_gid: str | None
    created: datetime
    finished: datetime | None


def query_of(
    workflow: Workflow[Any, Any, Any] | None,
    labels: Mapping[str, str] | None,
    states: Collection[State] | None,
) -> dict[str, str]:
    query = {"type": "workflow", "limit": str(_PAGE_SIZE)}
    if workflow is not None:
        query["name"] = workflow.name
    for key, value in (labels or {}).items():
        # Either would make it another filter.
        text = _checks.text(key, "a label's key") + _checks.text(value, f"the label {key}")
        _checks.require(
            "," not in text and "=" not in key, "a label has no comma, and its key no ="
        )
    if labels:
        query["labels"] = ",".join(f"{key}={value}" for key, value in labels.items())
    if states is not None:
        _checks.require(states, "states must not be empty")
        # The cluster stores a workflow whose function has not returned as prepared.
        stored = {*states, State.PREPARED} if State.RUNNING in states else set(states)
        query["statuses"] = ",".join(sorted(state.value for state in stored))
    return query


async def summaries(
    cluster: Cluster, query: dict[str, str]
) -> AsyncGenerator[WorkflowSummary, None]:
    while True:
        with public_errors():
            page = await cluster.get(f"/v1/transactions?{urlencode(query, quote_via=quote)}")
        for one in page["transactions"]:
            # The earlier generations of a workflow have records of their own.
            if "runOf" not in one:
                yield _summary_of(one)
        if not page.get("next"):
            return
        query = query | {"cursor": page["next"]}


def blocking(listed: AsyncGenerator[WorkflowSummary, None]) -> Iterator[WorkflowSummary]:
    with SyncContext(aclosing(listed)):
        while True:
            try:
                yield run_sync(listed.__anext__())
            except StopAsyncIteration:
                return


def _summary_of(one: Object) -> WorkflowSummary:
    state, finished_ms = state_in(one), one.get("finishedMs")
    return WorkflowSummary(
        gid=one["gid"],
        name=one.get("name") or "",
        state=State.RUNNING if state is State.PREPARED else state,
        labels=one.get("labels", {}),
        is_cancelled=one.get("cancelled", False),
        is_stuck=one.get("obstacle") is not None,
        parent_gid=one.get("parentGid"),
        created=datetime.fromtimestamp(one["createdMs"] / 1000, timezone.utc),
        finished=datetime.fromtimestamp(finished_ms / 1000, timezone.utc) if finished_ms else None,
    )
