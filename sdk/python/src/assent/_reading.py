"""Reads a value again that was accepted or written before.

Pydantic has no way to read a field by the name that it writes, or to convert without checking. So
this builds a second validator from a copy of a type's core schema. The type itself is not changed.
"""

from collections.abc import Callable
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


def validator(schema: Any, *, is_result: bool, checks: bool) -> SchemaValidator | None:
    """Return None if the type's own validator does the same.

    A value was written by its serialization aliases. Without `checks`, constraints are dropped.
    Validator functions always run, because they may also convert, as from euros to cents.
    """
    has_renamed = False

    def copy(node: Any) -> Any:
        nonlocal has_renamed
        if isinstance(node, list | tuple):
            return type(node)(map(copy, node))
        if not isinstance(node, dict):
            return node
        if not isinstance(node.get("type"), str):
            return {name: copy(child) for name, child in node.items()}
        node = {key: copy(value) if key in CHILDREN else value for key, value in node.items()}
        has_renamed |= _read_written_names(node)
        if not checks:
            _drop_constraints(node)
            if is_result:
                _ignore_extras(node)
        # A model's own __init__ may convert values, and calls the model's own validator.
        if node["type"] in ("model", "dataclass") and not node.get("custom_init"):
            return _with_own_fields(node)
        return node

    copied = copy(schema)
    return SchemaValidator(copied) if has_renamed or not checks else None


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
