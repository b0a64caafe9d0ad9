"""Makes a call from the data in presets.json.

That file is a copy of src/client/providers/data.ts, whose test rewrites it. rules.ts there explains
the fields.
"""

import json
import re
from collections.abc import Mapping, Sequence
from copy import deepcopy
from importlib.resources import files
from typing import Any, ClassVar, TypedDict, TypeVar
from urllib.parse import quote

from pydantic_core import to_jsonable_python

from .. import _json
from .._checks import require
from .._json import Object
from .._steps import Match, given
from ..workflows._calls import ProviderCall, refusal_fields
from ..workflows._fingerprints import Omit

T = TypeVar("T")

_PRESETS: Object = json.loads(files("assent.providers").joinpath("presets.json").read_bytes())
_BASE_URL = re.compile(r"https?://[^/?#@{}\s]+(?:/[^?#{}\s]*)?")


class PresetOptions(TypedDict, total=False):
    pivot: bool
    """Makes the call a pivot, without its compensation."""
    accept_pending: bool
    """A pending payment, such as a bank debit, is a success. It can still fail later."""
    compensate_payload: object
    """More fields for the compensation."""
    refused_by: Sequence[int | Match]
    """Responses that refuse the call, besides the preset's."""
    headers: Mapping[str, str]
    """They are stored, and also sent with the compensation."""


class Preset:
    _NAME: ClassVar[str]

    def __init__(self, url: str | None = None) -> None:
        self._rules: Object = _PRESETS[self._NAME]
        self.url: str = (self._rules["url"] if url is None else url).removesuffix("/")
        """The base URL, which is also the prefix for the worker's `credentials`."""
        self.webhooks: Mapping[str, Any] = self._rules["webhooks"]
        """The rules by which `forward_webhook` verifies and reads the provider's webhooks."""
        require(_BASE_URL.fullmatch(self.url), "a base URL is like https://host, without a query")

    def _call(
        self,
        name: str,
        resource: str | None,
        payload: object,
        returns: type[T],
        options: PresetOptions,
    ) -> ProviderCall[T]:
        # The function may change a payload before it passes this call on.
        payload, options = deepcopy((payload, options))
        # A mistake is raised by flow.call, where the function cannot take it for a decline.
        return ProviderCall(
            lambda omit: self._event(name, resource, _fields_of(payload, omit), options),
            returns,
            payload,
        )

    def _event(
        self, name: str, resource: str | None, own: Object, options: PresetOptions
    ) -> tuple[Object, object]:
        if unknown := options.keys() - PresetOptions.__annotations__.keys():
            raise TypeError(f"a preset has no option {min(unknown)!r}")
        provider = self._rules
        rules = provider["operations"][name]
        variants = rules.get("variants", ())
        fitting = (one for one in variants if all(own.get(key, "") != "" for key in one["when"]))
        variant = next(fitting, rules)
        sent = _merged("the payload", variant.get("defaults", {}), own, variant.get("fixed", {}))
        for field in rules.get("required", ()):
            require(field in sent, f"the payload needs {field}")
        layers = (
            provider.get("headers", {}),
            variant.get("headers", {}),
            options.get("headers", {}),
        )
        headers = {key.lower(): value for layer in layers for key, value in layer.items()}
        accepts_pending = options.get("accept_pending", False)
        common = {
            "idempotency": {
                "header": provider["keyHeader"],
                "lifetime_ms": provider["keyLifetimeMs"],
            },
            "encoding": provider["encoding"],
            "headers": headers,
        }
        refusals = [*rules["refusedBy"], *to_jsonable_python(list(options.get("refused_by", ())))]
        event: Object = common | refusal_fields(refusals)
        event |= {
            "type": "pivot_step",
            "url": self._url_of(rules["path"], resource),
            "payload": _json.encode(sent),
            "outcome": _outcome_of(rules["outcome"], accepts_pending=accepts_pending),
            "unlisted_errors": provider["unlistedErrors"],
        }
        if "compensation" in rules and not options.get("pivot"):
            undo = self._compensation(rules["compensation"], sent, options)
            key = {"idempotency": event["idempotency"] | self._undo_rules(rules["compensation"])}
            event |= {"type": "keyed_step", "compensation": common | undo | key}
        else:
            require("compensate_payload" not in options, "a pivot takes no compensate_payload")
        follow = given(follow=self._follow(rules, resource))
        event["idempotency"] = event["idempotency"] | follow
        former = rules.get("fingerprinted")
        return event, former["defaults"] | own | former["fixed"] if former else sent

    def _url_of(self, path: str, resource: str | None) -> str:
        if "{id}" not in path:
            return self.url + path
        # URL parsers resolve dot segments even when they are escaped.
        if not isinstance(resource, str) or resource in ("", ".", ".."):
            raise ValueError(f"the id must be one of the provider's, not {resource!r}")
        return self.url + path.replace("{id}", quote(resource, safe=""))

    def _compensation(self, rules: Object, action: Object, options: PresetOptions) -> Object:
        derived = {field: action[field] for field in rules.get("copied", ()) if field in action}
        own = _fields_of(options.get("compensate_payload"))
        payload = _merged("the compensate_payload", derived, own, rules.get("fixed", {}))
        for field in rules["inputs"]:
            require(field not in payload, f"the preset sets {field} in the compensate_payload")
        undo = self._undo_request(rules) | {"payload": _json.encode(payload)}
        if (lookup := rules.get("undoneIf")) and options.get("accept_pending"):
            undo["undone_if"] = lookup | {"url": self.url + lookup["url"]}
        return undo

    def _undo_request(self, rules: Object) -> Object:
        return {
            "url": self.url + rules["path"],
            "inputs": rules["inputs"],
            "outcome": _outcome_of(rules["outcome"], accepts_pending=False),
        }

    def _undo_rules(self, rules: Object) -> Object:
        """Return the further members of the compensation's `idempotency`."""
        more = given(follow=self._follow(rules), implied=rules.get("implied"))
        if fallback := rules.get("fallback"):
            more["fallback"] = self._undo_request(fallback) | given(
                when=fallback["when"],
                already_undone=fallback.get("alreadyUndone"),
                follow=self._follow(fallback),
                implied=fallback.get("implied"),
            )
        return given(already_undone=rules.get("alreadyUndone"), compensation=more)

    def _follow(self, rules: Object, resource: str | None = None) -> Object:
        if not (follow := rules.get("follow")):
            return {}
        return given(
            id=follow["id"],
            url="url" in follow and self._url_of(follow["url"], resource),
            cancel_url="cancelUrl" in follow and self._url_of(follow["cancelUrl"], resource),
            webhooks=self.webhooks["name"],
            overdue_ms=follow["overdueMs"],
        )


def _fields_of(payload: object, omit: Omit = None) -> Object:
    fields: Any = (
        {} if payload is None else to_jsonable_python(payload, by_alias=True, exclude=omit)
    )
    if not isinstance(fields, dict):
        raise TypeError("a payload is a mapping or a model")
    return dict(_without_none(fields))


def _without_none(value: Any) -> Any:
    """A field that is None counts as absent, at any depth. Stripe declines an empty parameter."""
    if isinstance(value, dict):
        return {name: _without_none(one) for name, one in value.items() if one is not None}
    return list(map(_without_none, value)) if isinstance(value, list) else value


def _merged(what: str, defaults: Object, own: Object, fixed: Object) -> Object:
    for field, value in fixed.items():
        require(own.get(field, value) == value, f"{what} cannot change {field} from {value!r}")
    return defaults | own | fixed


def _outcome_of(rule: Object, *, accepts_pending: bool) -> Object:
    success, pending = rule["success"], rule.get("pending", [])
    lists = given(
        success=[*success, *pending] if accepts_pending else success,
        failure=rule.get("failure"),
        ongoing=not accepts_pending and pending,
    )
    return {"field": {"path": rule["path"], **lists}}
