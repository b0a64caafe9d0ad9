"""The check before a deploy: replays running workflows, and runs no step."""

from collections.abc import Iterator, Mapping, Sequence
from typing import Any
from urllib.parse import quote

from .._cluster import Cluster, ClusterError
from .._errors import Reason
from .._io import run_sync
from .._json import Object
from ._batch import Batch
from ._definition import Definition
from ._errors import ReplayError
from ._execution import Execution
from ._names import PATCH_PREFIX

_FINDINGS_MAX, _SHOWN_MAX = 1_000, 20


def check(
    cluster: Cluster, workflows: Mapping[str, Definition[Any, Any]], gids: Sequence[str] | None
) -> int:
    findings: dict[str, str] = {}
    replayed_count = found_count = 0
    for gid in _running(cluster) if gids is None else gids:
        try:
            view = run_sync(cluster.get(f"queryWorkflow?gid={quote(gid, safe='')}&history=true"))
        except ClusterError as error:
            # The list also has dtm's kind of workflow, and what has been deleted since.
            if gids is None and error.reason in (Reason.WRONG_STATE, Reason.NOT_FOUND):
                continue
            raise
        if "history" not in view or view.get("workflow") not in workflows:
            continue
        replayed_count += 1
        execution = Execution(workflows[view["workflow"]], gid, cluster.receipts)
        try:
            finding = _finding_of(execution, view)
        finally:
            execution.close()
        found_count += bool(finding)
        if finding and len(findings) < _FINDINGS_MAX:
            findings[gid] = finding
    if findings:
        shown = "".join(f"\n  {gid}: {why}" for gid, why in list(findings.items())[:_SHOWN_MAX])
        summary = f"this code does not fit {found_count} of {replayed_count} running workflows"
        raise ReplayError(f"{summary}:{shown}", findings)
    return replayed_count


def _running(cluster: Cluster) -> Iterator[str]:
    position = ""
    while True:
        route = f"all?transType=workflow&status=prepared&position={quote(position, safe='')}"
        page = run_sync(cluster.get(route))
        yield from (one["gid"] for one in page.get("transactions") or ())
        if not (position := page.get("next_position", "")):
            return


def _finding_of(execution: Execution, view: Object) -> str:
    journal, batch = execution.journal, Batch()
    journal.merge(view, view["history"])
    # What follows a signal that has not been taken yet is progress, and no change.
    journal.pending_signals.clear()
    execution.start()
    execution.advance(batch)
    if execution.error:
        return f"it would get stuck: {execution.error}"
    # The first steps of a workflow that is still queued are no change.
    if not journal.steps:
        return ""
    for name, task in execution.tasks.items():
        had_one = name in journal.steps and journal.steps[name].has_compensation
        if had_one and task.fingerprint.kind == "code" and not task.has_compensation:
            return f"step {name} has lost its compensation, which a rollback would need"
    for name in execution.definition.changed_steps:
        if name.startswith(PATCH_PREFIX) and name not in journal.steps:
            return f"it has not taken {name}, which is removed, so it may be on the old path"
    if execution.ending:
        ending = execution.conclusion()
        if not ending.last and ending.error:
            return f"it would get stuck: {ending.error}"
        if not ending.last and not _may_fail_next(execution):
            return f"it would be rolled back ({ending.reason})"
    elif (unreached := execution.changes.unreached()) and not execution.changes.would_reach(
        unreached[0].name
    ):
        return f"it would get stuck: step {unreached[0].name} is on record, but is not reached"
    return ""


def _may_fail_next(execution: Execution) -> bool:
    """Whether the journal was read between two steps, where its own code may fail too."""
    journal = execution.journal
    has_new_result = any(not row.is_passed for row in journal.results.values())
    return has_new_result and next(reversed(journal.steps)) in execution.tasks
