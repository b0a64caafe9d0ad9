"""Declares a schedule that starts a workflow (docs/schedules.md)."""

import logging
from typing import Any, Literal
from urllib.parse import quote

from . import _checks, _handle
from ._checks import Duration
from ._cluster import Cluster, public_errors
from ._options import WorkflowOptions
from ._workflows import Workflow

Overlap = Literal["skip", "buffer_one", "buffer_all", "cancel_other", "allow_all"]

_log = logging.getLogger("assent")


class ScheduleOptions(WorkflowOptions, total=False):
    """A schedule needs `cron` or `every`. The workflow's options apply to each run."""

    cron: str
    """Five fields, such as `30 2 * * *`."""
    time_zone: str
    """The IANA zone of `cron`. Default: UTC."""
    every: Duration
    """An interval of whole seconds, counted from 1970 in UTC."""
    catchup_window: Duration
    """How late an occurrence may start, as after an outage. Default: a day."""
    paused: bool
    """A new schedule begins paused."""
    version: int
    """A declaration with a lower version than the stored one changes nothing."""


_FIELDS = {"cron": "cron", "time_zone": "timeZone", "paused": "paused", "version": "version"}
_DURATIONS = {"every": "everyMs", "catchup_window": "catchupWindowMs"}


async def declare(
    cluster: Cluster,
    workflow: Workflow[Any, Any, Any],
    schedule_id: str,
    value: object,
    queue: str,
    overlap: Overlap,
    options: ScheduleOptions,
) -> None:
    # A URL's path drops a segment of dots.
    _checks.require(_checks.text(schedule_id, "a schedule's id").strip("."), "its id is only dots")
    rest: Any = dict(options)
    body = {field: rest.pop(name) for name, field in _FIELDS.items() if name in rest}
    for name, field in _DURATIONS.items():
        if name in rest:
            body[field] = _checks.milliseconds(rest.pop(name), name)
    workers = _checks.workers(queue, None)
    start = _handle.start_body(cluster, workflow, schedule_id, value, workers, rest)
    del start["gid"]
    body |= {"overlap": overlap, "transaction": start}
    with public_errors():
        reply = await cluster.post(f"/v1/schedules/{quote(schedule_id, safe='')}", body)
    for warning in reply.get("warnings", ()):
        _log.warning("schedule %s: %s", schedule_id, warning)
