"""Reads a value again that was accepted or written before.

Pydantic has no way to read a field by the name that it writes, or to convert without checking. So
this builds a second validator from a copy of a type's core schema. The type itself is not changed.
"""

import re
from collections.abc import Callable, Iterator
from typing import Any

from pydantic_core import SchemaValidator, core_schema

Node = dict[str, Any]

CHILDREN = (
    *("schema", "items_schema", "keys_schema", "values_schema", "extras_schema", "fields"),
    *("lax_schema", "strict_schema", "json_schema", "python_schema", "arguments_schema"),
    *("choices", "steps", "definitions"),
)
_CONSTRAINTS = (
    *("gt", "ge", "lt", "le", "multiple_of", "max_digits", "decimal_places", "now_op"),
    *("min_length", "max_length", "pattern"),
)
_INTEGER = re.compile(r"0|-?[1-9][0-9]*")

KEY_REMEDY = (
    "JSON turns a dict's key into text, so use a str, a number or an enum as the key, or a list of"
    " dataclasses. To keep the key, give it a BeforeValidator that parses that text"
)


def validator(schema: Any, *, is_result: bool, checks: bool) -> SchemaValidator | None:
    """Return None if the type's own validator does the same.

    A value was written by its serialization aliases. Without `checks`, constraints are dropped.
    Validator functions always run, because they may also convert, as from euros to cents.
    """
    is_needed, references = False, _references_in(schema)

    def copy(node: Any) -> Any:
        nonlocal is_needed
        if isinstance(node, list | tuple):
            return type(node)(map(copy, node))
        if not isinstance(node, dict):
            return node
        if not isinstance(node.get("type"), str):
            return {name: copy(child) for name, child in node.items()}
        has_numbered_keys = _has_numbered_keys(node, references)
        node = {key: copy(value) if key in CHILDREN else value for key, value in node.items()}
        is_needed |= _read_written_names(node) or has_numbered_keys
        if has_numbered_keys:
            keys = node["keys_schema"]
            node["keys_schema"] = core_schema.no_info_before_validator_function(_number_of, keys)
        if not checks:
            _drop_constraints(node)
            if is_result:
                _ignore_extras(node)
        # A model's own __init__ may convert values, and calls the model's own validator.
        if node["type"] in ("model", "dataclass") and not node.get("custom_init"):
            return _with_own_fields(node)
        return node

    copied = copy(schema)
    return SchemaValidator(copied) if is_needed or not checks else None


def nodes_in(schema: Any) -> Iterator[Node]:
    for node in _outermost(schema):
        yield node
        yield from nodes_in(children_of(node))


def children_of(node: Node) -> list[Node]:
    return list(_outermost([node[key] for key in CHILDREN if key in node]))


def _outermost(schema: Any) -> Iterator[Node]:
    if isinstance(schema, dict) and isinstance(schema.get("type"), str):
        yield schema
    elif isinstance(schema, dict | list | tuple):
        for child in schema.values() if isinstance(schema, dict) else schema:
            yield from _outermost(child)


def _references_in(schema: Any) -> dict[str, Node]:
    return {node["ref"]: node for node in nodes_in(schema) if "ref" in node}


def _key_of(node: Node, references: dict[str, Node]) -> Node:
    """Return the schema that first gets the text of a dict's key."""
    key: Node = node.get("keys_schema") or {"type": "any"}
    while key["type"] in ("definition-ref", "function-after"):
        key = references[key["schema_ref"]] if "schema_ref" in key else key["schema"]
    return key


def _has_numbered_keys(node: Node, references: dict[str, Node]) -> bool:
    """Pydantic writes such a key as "1", but reads that only for an `int` or an `IntEnum`."""
    key = _key_of(node, references)
    if key["type"] == "enum" and not key.get("sub_type"):
        return all(type(member.value) is int for member in key["members"])
    return key["type"] == "literal" and all(type(one) is int for one in key["expected"])


def _number_of(key: object) -> object:
    return int(key) if isinstance(key, str) and _INTEGER.fullmatch(key) else key


def unreadable_key(schema: Any) -> str:
    """Name a key that cannot come back, unless the application's own validator may parse it."""
    references, seen = _references_in(schema), set()
    left: list[Node] = [schema]
    while left:
        node = left.pop()
        if id(node) in seen or node.get("serialization_exclude") or _may_parse(node):
            continue
        seen.add(id(node))
        if name := {"tuple": "a tuple", "nullable": "None"}.get(_key_of(node, references)["type"]):
            return name
        if node["type"] == "definition-ref":
            left.append(references[node["schema_ref"]])
        else:
            left += [node["schema"]] if node["type"] == "definitions" else children_of(node)
    return ""


def _may_parse(node: Node) -> bool:
    if node["type"] not in ("function-before", "function-wrap"):
        return bool(node.get("custom_init"))
    module = getattr(node["function"]["function"], "__module__", None) or ""
    return not module.startswith("pydantic.")


def computed_names(schema: Any) -> set[str]:
    """Return the names by which computed fields are written."""
    computed = (one for node in nodes_in(schema) for one in node.get("computed_fields", ()))
    return {one.get("alias") or one["property_name"] for one in computed}


def _read_written_names(node: Node) -> bool:
    """Return whether a field is written by a name that it would not be read by."""
    if node["type"] == "tagged-union" and not callable(node["discriminator"]):
        # The tag may be such a field. The choices' literals still tell them apart.
        union = core_schema.union_schema(list(node["choices"].values()), ref=node.get("ref"))
        node.clear()
        node.update(union)
    if node["type"] not in ("model-fields", "typed-dict", "dataclass-args"):
        return False
    fields = node["fields"]
    if isinstance(fields, list):
        fields = {field["name"]: field for field in fields}
    written = {name: field.get("serialization_alias", name) for name, field in fields.items()}
    has_renamed = False
    for name, field in fields.items():
        alias = field.get("validation_alias", name)
        path = [alias] if isinstance(alias, str) else alias
        paths = path if isinstance(path[0], list) else [path]
        if paths[0] != [written[name]]:
            has_renamed = True
            # The declared aliases come first, because another type may have written the result.
            free = [path for path in paths if path[0] not in written.values()]
            field["validation_alias"] = [*free, [written[name]], *paths]
    return has_renamed


def _drop_constraints(node: Node) -> None:
    for constraint in _CONSTRAINTS:
        node.pop(constraint, None)


def _ignore_extras(node: Node) -> None:
    """A result has its computed fields. In a payload, an extra field may be a renamed amount."""
    if node.get("extra_behavior") == "forbid":
        del node["extra_behavior"]
    if node.get("config", {}).get("extra_fields_behavior") == "forbid":
        node["config"] = {**node["config"], "extra_fields_behavior": "ignore"}


class _Fields:
    """Takes the fields of a class, for which Pydantic would use that class's own validator."""

    __slots__ = ("__dict__", "_arguments")

    def __post_init__(self, *arguments: object) -> None:
        self._arguments = arguments


def _with_own_fields(node: Node) -> Any:
    cls, post_init = node["cls"], node.get("post_init")
    is_model = node["type"] == "model"

    def build(value: object, validate: Callable[[object], Any]) -> object:
        if isinstance(value, cls):
            return value
        fields, instance = validate(value), object.__new__(cls)
        for name, field in vars(fields).items():
            object.__setattr__(instance, name, field)
        if post_init and is_model:
            getattr(instance, post_init)(None)
        elif post_init:
            instance.__post_init__(*fields._arguments)
        return instance

    inner = {key: value for key, value in node.items() if key not in ("ref", "generic_origin")}
    inner |= {"cls": _Fields}
    inner |= {"post_init": None} if is_model else {"slots": False}
    inner = {key: value for key, value in inner.items() if value is not None}
    return core_schema.no_info_wrap_validator_function(build, inner, ref=node.get("ref"))
