"""Generates pairs of a writer's schema and a slightly changed reader's schema."""

import copy
from random import Random
from collections.abc import Callable
from typing import Any

PRIMITIVES = ["null", "boolean", "int", "long", "float", "double", "bytes", "string"]
AVRO_DEFAULTS: dict[str, Any] = {
    "null": None, "boolean": True, "int": 1, "long": 1, "float": 1.5, "double": 1.5, "bytes": "", "string": "s",
    "array": [], "map": {},
}  # fmt: skip
SCALARS = "int32 int64 uint32 uint64 bool sint32 sint64 fixed32 sfixed32 fixed64 sfixed64 float double string bytes".split()
KEYS = ["a", "b", "c1"]
TYPES = ["null", "boolean", "integer", "number", "string", "array", "object"]


def places(tree: Any) -> list[tuple[Any, Any]]:
    """Returns the container and the key of every value in a tree."""
    keys = tree.keys() if isinstance(tree, dict) else range(len(tree)) if isinstance(tree, list) else []
    return [place for key in keys for place in [(tree, key), *places(tree[key])]]


def avro_type(rng: Random, depth: int, names: list[str], in_union: bool = False) -> Any:
    kind = rng.choice(["primitive", "primitive", "enum", "fixed", "name"] + ["record", "union", "union", "array", "map"] * (depth > 0))
    if kind == "union" and not in_union:
        return [avro_type(rng, depth - 1, names, True) for _ in range(rng.randint(1, 3))]
    if kind in ("array", "map"):
        return {"type": kind, "items" if kind == "array" else "values": avro_type(rng, depth - 1, names)}
    if kind in ("record", "enum", "fixed"):
        return avro_named(rng, kind, depth, names)
    if kind == "name" and names:
        return rng.choice(names)
    return rng.choice([*PRIMITIVES, {"type": "int"}, {"type": "long", "logicalType": "timestamp-millis"}])


def avro_named(rng: Random, kind: str, depth: int, names: list[str]) -> dict[str, Any]:
    name = f"{rng.choice(['a', 'a', 'b'])}.N{rng.randint(0, 40)}"
    names.append(name)
    named: dict[str, Any] = {"name": name, "type": kind}
    if kind == "record":
        named["fields"] = [avro_field(rng, field, depth, names) for field in rng.sample("fghij", rng.randint(0, 4))]
    elif kind == "enum":
        named["symbols"] = rng.sample("ABCD", rng.randint(1, 4))
    else:
        named["size"] = rng.randint(1, 2)
    attributes: list[dict[str, Any]] = [{}, {}, {"doc": "d"}, {"owner": {"z": 1, "a": [2]}}]
    return named | rng.choice(attributes)


def avro_field(rng: Random, name: str, depth: int, names: list[str]) -> dict[str, Any]:
    field = {"name": name, "type": avro_type(rng, depth - 1, names)}
    first = field["type"][0] if isinstance(field["type"], list) else field["type"]
    kind = first["type"] if isinstance(first, dict) else first
    if kind in AVRO_DEFAULTS and rng.random() < 0.5:
        field["default"] = AVRO_DEFAULTS[kind]
    return field


def change_avro(rng: Random, schema: Any) -> None:
    parent, key = rng.choice([place for place in places(schema) if place[1] not in ("name", "default", "doc", "owner")])
    value = parent[key]
    if isinstance(parent, dict) and "name" in parent and rng.random() < 0.3:
        old = parent["name"]
        parent["name"] = rng.choice([old + "x", "c." + old[2:] if "." in old else "k"])
        parent["aliases"] = rng.choice([[old], [old], [], [old, "f"]])
    elif key == "symbols":
        parent["symbols"] = rng.sample("ABCD", rng.randint(1, 4))
        parent |= rng.choice([{}, {"default": parent["symbols"][0]}])
    elif key == "size":
        parent["size"] = rng.randint(1, 2)
    elif isinstance(value, list) and value and rng.random() < 0.4:
        value.pop(rng.randrange(len(value)))
    elif key == "fields":
        value.append(avro_field(rng, rng.choice("fgmn"), 2, []))
    elif value in PRIMITIVES:
        parent[key] = rng.choice([*PRIMITIVES, ["null", value], "long", "double"])
    elif key in ("type", "items", "values"):
        parent[key] = rng.choice([avro_type(rng, 1, []), value + ["string"] if isinstance(value, list) else [value, "null"]])


def avro_pair(rng: Random) -> tuple[Any, Any]:
    """The schemas may be invalid, for example by defining a name twice."""
    writer = avro_named(rng, "record", 3, [])
    reader = copy.deepcopy(writer)
    for _ in range(rng.randint(1, 3)):
        change_avro(rng, reader)
    return (writer, reader) if rng.random() < 0.5 else (reader, writer)


def protobuf_field(rng: Random, syntax: int) -> dict[str, str]:
    labels = ["optional", "repeated", "map", "oneof", "required" if syntax == 2 else ""]
    return {"label": rng.choice(labels), "type": rng.choice([*SCALARS, "Inner", "Inner", "E", "E", "string", "bytes", "int32"])}


def protobuf_text(syntax: int, symbols: int, messages: dict[str, dict[int, dict[str, str]]]) -> str:
    text = f'syntax = "proto{syntax}"; enum E {{ {" ".join(f"S{number} = {number};" for number in range(symbols))} }}'
    for name, fields in messages.items():
        plain = members = ""
        for number, field in fields.items():
            declaration = f"f{number} = {number}; "
            if field["label"] == "oneof":
                members += f"{field['type']} {declaration}"
            elif field["label"] == "map":
                plain += f"map<string, {field['type']}> {declaration}"
            elif not (field["label"] == "required" and field["type"] == "Inner" == name):
                plain += f"{field['label']} {field['type']} {declaration}"
        text += f" message {name} {{ {plain}{f'oneof o {{ {members}}}' if members else ''} }}"
    return text


def protobuf_pair(rng: Random) -> tuple[str, str]:
    syntax = rng.choice([2, 3])
    messages = {name: {number: protobuf_field(rng, syntax) for number in rng.sample(range(1, 6), 3)} for name in ("M", "Inner")}
    writer = protobuf_text(syntax, rng.randint(1, 3), messages)
    for _ in range(rng.randint(1, 2)):
        fields = messages[rng.choice(["M", "Inner"])]
        number = rng.randint(1, 5)
        fresh = protobuf_field(rng, syntax)
        part = rng.choice(["label", "type", "type", "all"])
        if number not in fields:
            fields[number] = fresh
        elif part == "all":
            del fields[number]
        else:
            fields[number][part] = fresh[part]
    return writer, protobuf_text(syntax, rng.randint(1, 3), messages)


def json_value(rng: Random, depth: int) -> Any:
    kind = rng.choice(["scalar", "array", "object", "object"]) if depth else "scalar"
    if kind == "array":
        return [json_value(rng, rng.randrange(depth)) for _ in range(rng.randint(0, 3))]
    if kind == "object":
        return {key: json_value(rng, rng.randrange(depth)) for key in rng.sample([*KEYS, "c2", "d"], rng.randint(0, 3))}
    return rng.choice([None, True, False, -1, 0, 1, 2, 3, 4, 6, 0.5, 2.0, 2.5, "", "a", "b", "ab", "abc"])


def json_keyword(rng: Random, depth: int) -> dict[str, Any]:
    plain: list[dict[str, Any]] = [
        {"type": rng.choice(TYPES)},
        {"type": rng.sample(TYPES, 3)},
        {"enum": [json_value(rng, rng.randint(0, 1)) for _ in range(3)]},
        {"const": json_value(rng, 0)},
        {rng.choice(["minimum", "maximum", "exclusiveMinimum", "exclusiveMaximum"]): rng.choice([0, 1, 2, 2.5])},
        {rng.choice(["min", "max"]) + rng.choice(["Length", "Items", "Properties"]): rng.randint(0, 2)},
        rng.choice([{"multipleOf": rng.randint(1, 3)}, {"pattern": rng.choice(["^a", "b$"])}, {"uniqueItems": True}]),
        {"required": rng.sample(KEYS, rng.randint(1, 2))},
    ]
    if depth == 0 or rng.random() < 0.4:
        return rng.choice(plain)

    def inner() -> Any:
        return rng.choice([json_schema(rng, depth - 1)] * 4 + [False])

    def child() -> Any:
        return {"$ref": "#"} if rng.random() < 0.1 else inner()

    builders: list[Callable[[], dict[str, Any]]] = [
        lambda: {"properties": {key: child() for key in rng.sample(KEYS, 2)}},
        lambda: {"properties": {rng.choice(KEYS): child()}, "additionalProperties": rng.choice([False, child()])},
        lambda: {"patternProperties": {rng.choice(["^c", "1$"]): child()}},
        lambda: {rng.choice(["items", "additionalProperties", "contains", "unevaluatedProperties", "propertyNames"]): child()},
        lambda: {"prefixItems": [child()]},
        lambda: {rng.choice(["anyOf", "oneOf", "oneOf", "allOf"]): [inner() for _ in range(2)]},
        lambda: rng.choice([{"not": inner()}, {"if": inner(), "then": inner()}, {"dependentRequired": {"a": ["b"]}}]),
    ]
    return rng.choice(builders)()  # fmt: skip


def json_schema(rng: Random, depth: int) -> dict[str, Any]:
    return {name: value for _ in range(rng.randint(1, 3)) for name, value in json_keyword(rng, depth).items()}


def json_pair(rng: Random) -> tuple[Any, Any]:
    writer = json_schema(rng, 2)
    reader = copy.deepcopy(writer)
    for _ in range(rng.randint(1, 2)):
        maps = ("properties", "patternProperties", "dependentRequired")
        inner = [parent[key] for parent, key in places(reader) if isinstance(parent[key], dict) and key not in maps]
        subschema = rng.choice([reader, *inner])
        if subschema and rng.random() < 0.5:
            del subschema[rng.choice(list(subschema))]
        else:
            subschema |= json_keyword(rng, 1)
    draft = {"$schema": "https://json-schema.org/draft/2020-12/schema"}
    return (draft | writer, draft | reader) if rng.random() < 0.5 else (draft | reader, draft | writer)
