"""What a type declares about the classes in it, read from Pydantic's core schema."""

from collections.abc import Iterator
from dataclasses import dataclass
from functools import lru_cache
from itertools import combinations
from typing import Any

from pydantic import TypeAdapter

from . import _json
from ._reading import CHILDREN, Node

_WRAPPERS = ("default", "nullable", "function-after", "function-before", "function-wrap")
_WRITTEN_AS_TEXT = ("decimal", "uuid", "date", "datetime", "time", "timedelta", "bytes")


def name_of(cls: type) -> str:
    """A generic model is one class, whatever its parameters."""
    cls = getattr(cls, "__pydantic_generic_metadata__", {}).get("origin") or cls
    return f"{cls.__module__}.{cls.__qualname__}"


def short_name(name: str) -> str:
    return name.rpartition(".")[2]


@dataclass(frozen=True)
class Field:
    key: str
    """Its name in JSON."""
    is_excluded: bool
    schema: Node

    @property
    def literals(self) -> list[object]:
        return list(self.schema["expected"]) if self.schema["type"] == "literal" else []


class Declared:
    def __init__(self, schema: Any) -> None:
        nodes = list(_nodes_in(schema))
        self._references = {node["ref"]: node for node in nodes if "ref" in node}
        records = [node for node in nodes if node["type"] in ("model", "dataclass")]
        self.classes: tuple[type, ...] = tuple(node["cls"] for node in records)
        self.fields = {name_of(node["cls"]): self._fields_of(node) for node in records}
        """Those of each model and dataclass, by the name of the class."""
        self._unions = [self._choices_of(node) for node in nodes if node["type"] == "union"]
        self.choices = {_choice_name(one) for union in self._unions for one in union}
        """The classes that a union must tell apart."""
        self.has_serializer = any(map(_has_own_serializer, nodes))

    def ambiguity(self) -> str:
        """Name two members of a union that have the same JSON, if there are any."""
        for union in self._unions:
            for one, other in combinations(union, 2):
                if self._are_alike(one, other):
                    names = (short_name(_choice_name(node)) for node in (one, other))
                    return " from ".join(names)
        return ""

    def _are_alike(self, one: Node, other: Node) -> bool:
        if {one["type"], other["type"]} in ({"str", kind} for kind in _WRITTEN_AS_TEXT):
            # A constraint, such as a pattern, may tell them apart.
            text = one if one["type"] == "str" else other
            return not text.keys() & {"pattern", "min_length", "max_length"}
        names = _choice_name(one), _choice_name(other)
        if names[0] == names[1] or not all(name in self.fields for name in names):
            return False
        first, second = ({f.key: f for f in self.fields[name].values()} for name in names)
        return first.keys() == second.keys() and all(
            _overlap(field, second[key]) for key, field in first.items()
        )

    def _bare(self, node: Node) -> Node:
        while node["type"] in (*_WRAPPERS, "definition-ref"):
            is_reference = node["type"] == "definition-ref"
            node = self._references[node["schema_ref"]] if is_reference else node["schema"]
        return node

    def _choices_of(self, union: Node) -> list[Node]:
        return [self._bare(one[0] if isinstance(one, tuple) else one) for one in union["choices"]]

    def _fields_of(self, record: Node) -> dict[str, Field]:
        inner = self._bare(record["schema"])
        if record.get("root_model"):
            return {"root": Field("", False, inner)}
        fields = inner.get("fields", {})
        named = fields if isinstance(fields, dict) else {one["name"]: one for one in fields}
        return {
            name: Field(
                one.get("serialization_alias", name),
                bool(one.get("serialization_exclude")),
                self._bare(one["schema"]),
            )
            for name, one in named.items()
        }


def declared(annotation: Any) -> Declared:
    return _of_adapter(_json.adapter(annotation))


@lru_cache(maxsize=1024)
def _of_adapter(adapter: TypeAdapter[Any]) -> Declared:
    return Declared(adapter.core_schema)


@lru_cache(maxsize=1024)
def fields_of(cls: Any) -> dict[str, Field] | None:
    """Return None for a class that Pydantic can write, but not read."""
    try:
        return declared(cls).fields[name_of(cls)]
    except Exception:
        return None


def _nodes_in(schema: Any) -> Iterator[Node]:
    children = schema if isinstance(schema, list | tuple) else ()
    if isinstance(schema, dict) and isinstance(schema.get("type"), str):
        yield schema
        children = [schema[key] for key in CHILDREN if key in schema]
    elif isinstance(schema, dict):
        children = list(schema.values())
    for child in children:
        yield from _nodes_in(child)


def _choice_name(node: Node) -> str:
    cls = node.get("cls", node.get("function"))
    return name_of(cls) if isinstance(cls, type) else str(node["type"])


def _has_own_serializer(node: Node) -> bool:
    function = node.get("serialization", {}).get("function")
    module = getattr(function, "__module__", None) or ""
    return function is not None and not module.startswith("pydantic.")


def _overlap(one: Field, other: Field) -> bool:
    if one.literals and other.literals:
        return any(value in other.literals for value in one.literals)
    plain = ("type", "cls", "gt", "ge", "lt", "le", "pattern")
    has_members = "items_schema" in one.schema or "values_schema" in one.schema
    if has_members:
        return one.schema == other.schema
    return all(one.schema.get(key) == other.schema.get(key) for key in plain)
