"""The keyword options of transactions. Timeouts and intervals are rounded up to whole seconds."""

import json
from collections.abc import Mapping
from datetime import datetime
from typing import Any, Literal, TypedDict

from . import _checks
from ._checks import Duration, require
from ._json import Object
from ._receipts import ReceiptRule

MARK = "1.0"
"""On the wire, it tells the cluster that the sender is no client of dtm."""
_OPTIONS_HEADER = "Assent-Options"
_SECONDS = {
    "timeout": "timeout_to_fail",
    "call_timeout": "request_timeout",
    "retry_interval": "retry_interval",
}
_GID_RETENTION_MS_MIN = 90 * 86_400_000


class _Common(TypedDict, total=False):
    labels: Mapping[str, str]
    """Up to 16. Everybody who may list transactions sees them."""
    headers: Mapping[str, str]
    """For every call of a branch."""
    timeout: Duration
    """When it is rolled back, or when a prepared message is checked back."""
    call_timeout: Duration
    """Bounds each call that the cluster makes."""
    retry_interval: Duration
    gid_retention: Duration
    """How long after its end the cluster remembers the gid, so that a repeat runs nothing."""


class _Keyed(_Common, total=False):
    concurrency_key: str
    """The sagas, messages and workflows with this key run one at a time, in their order."""
    on_conflict: Literal["wait", "refuse"]
    """`refuse` asks for `Reason.KEY_HELD` instead of a wait for the key."""


class WorkflowOptions(_Keyed, total=False):
    on_timeout: Literal["try_cancel", "cancel"]
    """With `try_cancel`, the default, a timeout after a pivot waits for a stopping point."""


class TccOptions(_Common, total=False):
    name: str
    """What operators see and search for, such as `checkout`."""
    wait_for_branches: bool
    """The submit waits until each branch was called once, and fails unless all have succeeded."""
    require_receipt: bool
    """A result counts only with the receipt that Assent's handlers and check-backs send."""


class SagaOptions(_Keyed, TccOptions, total=False):
    concurrent: bool
    """Each step starts as soon as those in its `after` have succeeded."""
    retry_limit: int
    """It is rolled back after this many retries."""


class MessageOptions(_Keyed, TccOptions, total=False):
    concurrent: bool
    delay: Duration
    deliver_at: datetime


def body_of(
    trans_type: str, gid: str, options: Mapping[str, Any], allowed: type, receipts: ReceiptRule
) -> Object:
    for name, value in options.items():
        if name not in allowed.__annotations__:
            raise TypeError(f"a {trans_type} has no option {name!r}")
        # A missing value must not turn a safeguard off.
        require(value is not None, f"{name} must not be None")
    body: Object = {"gid": _checks.gid(gid), "trans_type": trans_type, "protocol": "http"}
    for name, field in _SECONDS.items():
        if name in options:
            body[field] = _checks.whole_seconds(options[name], name)
    if "name" in options:
        body["name"] = _checks.text(options["name"], "name")
    if options.get("labels"):
        body["labels"] = dict(options["labels"])
    if options.get("wait_for_branches"):
        body["wait_result"] = True
    if options.get("concurrent"):
        body["concurrent"] = True
    if "retry_limit" in options:
        require(options["retry_limit"] > 0, "retry_limit must be at least 1")
        body["retry_limit"] = options["retry_limit"]
    if hold := _hold_of(options):
        body["custom_data"] = json.dumps(hold, separators=(",", ":"))
    headers = dict(options.get("headers", {}))
    require(
        _OPTIONS_HEADER.lower() not in map(str.lower, headers), f"the options set {_OPTIONS_HEADER}"
    )
    sent = _header_options_of(trans_type, options) | _rules_of(trans_type, options, receipts)
    if trans_type == "workflow" and _is_all_or_nothing(options):
        body["all_or_nothing"] = True
    headers[_OPTIONS_HEADER] = json.dumps(sent, separators=(",", ":"))
    body["branch_headers"] = headers
    return body


def remembered(body: Object) -> Object:
    """Ask the cluster to remember the gid for at least 90 days, unless it has a retention."""
    headers = body["branch_headers"]
    sent = json.loads(headers[_OPTIONS_HEADER])
    if "gid_retention_ms" in sent:
        return body
    sent["gid_retention_ms_min"] = _GID_RETENTION_MS_MIN
    text = json.dumps(sent, separators=(",", ":"))
    return {**body, "branch_headers": {**headers, _OPTIONS_HEADER: text}}


def _hold_of(options: Mapping[str, Any]) -> Object:
    if "delay" in options:
        require("deliver_at" not in options, "a message takes either delay or deliver_at")
        return {"delay": _checks.whole_seconds(options["delay"], "delay")}
    if "deliver_at" in options:
        require(options["deliver_at"].utcoffset() is not None, "deliver_at needs a time zone")
        return {"deliver_at": round(options["deliver_at"].timestamp() * 1000)}
    return {}


def requires_receipts(options: Mapping[str, Any]) -> bool:
    return bool(options.get("require_receipt", True))


def _is_all_or_nothing(options: Mapping[str, Any]) -> bool:
    chosen = options.get("on_timeout", "try_cancel")
    require(chosen in ("try_cancel", "cancel"), "on_timeout is 'try_cancel' or 'cancel'")
    return bool(chosen == "try_cancel")


def _rules_of(trans_type: str, options: Mapping[str, Any], receipts: ReceiptRule) -> Object:
    """The cluster stores these, so a transaction keeps the rules with which it began."""
    rules: Object = {"defaults": MARK}
    if trans_type == "workflow":
        if "timeout" in options and _is_all_or_nothing(options):
            rules["on_timeout"] = "try_cancel"
        return rules
    if requires_receipts(options):
        rules["require_receipt"] = True
    if receipts.without_receipts:
        rules["without_receipts"] = list(receipts.without_receipts)
    if trans_type != "msg" and "gid_retention" not in options:
        rules["remember_rollback"] = True
    return rules


def _header_options_of(trans_type: str, options: Mapping[str, Any]) -> Object:
    """These travel in the header Assent-Options."""
    sent: Object = {}
    if "gid_retention" in options:
        sent["gid_retention_ms"] = _checks.milliseconds(options["gid_retention"], "gid_retention")
    elif trans_type == "workflow":
        sent["gid_retention_ms_min"] = _GID_RETENTION_MS_MIN
    if "concurrency_key" in options:
        sent["concurrency_key"] = _checks.text(options["concurrency_key"], "concurrency_key")
    if "on_conflict" in options:
        require("concurrency_key" in options, "on_conflict needs a concurrency_key")
        require(options["on_conflict"] in ("wait", "refuse"), "on_conflict is 'wait' or 'refuse'")
        if options["on_conflict"] == "refuse":
            sent["on_conflict"] = "refuse"
    return sent
