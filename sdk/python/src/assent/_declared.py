"""What a type declares about the classes in it, read from Pydantic's core schema."""

from dataclasses import dataclass
from functools import lru_cache
from itertools import combinations
from typing import Any

from pydantic import TypeAdapter

from . import _json
from ._reading import Node, children_of, nodes_in, unreadable_key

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
        nodes = list(nodes_in(schema))
        self._references = {node["ref"]: node for node in nodes if "ref" in node}
        records = [node for node in nodes if node["type"] in ("model", "dataclass")]
        self.classes: tuple[type, ...] = tuple(node["cls"] for node in records)
        self.fields = {name_of(node["cls"]): self._fields_of(node) for node in records}
        """Those of each model and dataclass, by the name of the class."""
        self._unions = [self._choices_of(node) for node in nodes if node["type"] == "union"]
        self.choices = {_choice_name(one) for union in self._unions for one in union}
        """The classes that a union must tell apart."""
        self.has_serializer = any(map(_has_own_serializer, nodes))
        self.open_classes = self._open_classes_in(schema)
        """Those that are `SerializeAsAny` in every field, so that a subclass is written whole."""
        self._schema = schema

    def unreadable_key(self) -> str:
        return unreadable_key(self._schema)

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

    def _open_classes_in(self, schema: Node) -> set[str]:
        found: dict[bool | None, set[str]] = {True: set(), False: set(), None: set()}
        seen = set()
        # What is in no field is neither open nor closed.
        left: list[tuple[Node, bool | None]] = [(schema, None)]
        while left:
            node, is_open = left.pop()
            if (id(node), is_open) in seen:
                continue
            seen.add((id(node), is_open))
            is_open = _is_written_as_any(node) or is_open
            children = [node["schema"]] if node["type"] == "definitions" else children_of(node)
            if node["type"] == "definition-ref":
                children = [self._references[node["schema_ref"]]]
            elif node["type"] in ("model", "dataclass"):
                found[is_open].add(name_of(node["cls"]))
                is_open = False
            left += [(child, is_open) for child in children]
        return found[True] - found[False]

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


def _choice_name(node: Node) -> str:
    cls = node.get("cls", node.get("function"))
    return name_of(cls) if isinstance(cls, type) else str(node["type"])


def _has_own_serializer(node: Node) -> bool:
    function = node.get("serialization", {}).get("function")
    module = getattr(function, "__module__", None) or ""
    return function is not None and not module.startswith("pydantic.")


def _is_written_as_any(node: Node) -> bool:
    """Earlier versions of Pydantic wrap that serializer in a function."""
    own = node.get("serialization", {})
    return own.get("schema", own).get("type") == "any" and not _has_own_serializer(node)


def _overlap(one: Field, other: Field) -> bool:
    if one.literals and other.literals:
        return any(value in other.literals for value in one.literals)
    plain = ("type", "cls", "gt", "ge", "lt", "le", "pattern")
    has_members = "items_schema" in one.schema or "values_schema" in one.schema
    if has_members:
        return one.schema == other.schema
    return all(one.schema.get(key) == other.schema.get(key) for key in plain)
