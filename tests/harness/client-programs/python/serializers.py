"""Produces and consumes two versions of a schema with a reference, in each format, through Confluent's serializers.

Arguments: the bootstrap servers, the registry's URL, the folder of the schemas, and a folder with their descriptor sets.
"""

import sys
from collections.abc import Callable
from pathlib import Path
from typing import Any

from confluent_kafka import Consumer, Producer
from confluent_kafka.schema_registry import Schema, SchemaReference, SchemaRegistryClient, header_schema_id_serializer
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.schema_registry.json_schema import JSONDeserializer, JSONSerializer
from confluent_kafka.schema_registry.protobuf import ProtobufDeserializer, ProtobufSerializer
from confluent_kafka.serialization import MessageField, SerializationContext
from google.protobuf import descriptor_pb2, json_format, message_factory

BOOTSTRAP, URL, SCHEMAS, DESCRIPTORS = sys.argv[1], sys.argv[2], Path(sys.argv[3]), Path(sys.argv[4])
ORDERS: list[dict[str, Any]] = [{"id": 1, "price": {"cents": 100}}, {"id": 2, "price": {"cents": 200}, "note": "gift"}]
# The first version names its schema by a prefix, and the second by a header.
CONFIGS: list[dict[str, Any]] = [{}, {"schema.id.serializer": header_schema_id_serializer}]

Convert = Callable[[Any, SerializationContext], Any]


def registry() -> SchemaRegistryClient:
    """Each serializer has its own client, so that no cache hides a request."""
    return SchemaRegistryClient({"url": URL})


def order_schema(kind: str, extension: str, reference: str, version: int) -> Schema:
    price = Schema((SCHEMAS / f"price.{extension}").read_text(), kind)
    registry().register_schema(f"price.{extension}", price)
    text = (SCHEMAS / f"v{version}/order.{extension}").read_text()
    return Schema(text, kind, [SchemaReference(reference, f"price.{extension}", 1)])


def order_class(version: int) -> Any:
    files = descriptor_pb2.FileDescriptorSet.FromString((DESCRIPTORS / f"v{version}.binpb").read_bytes())
    return message_factory.GetMessages(files.file)["shop.Order"]


def round_trip(topic: str, serializers: list[Convert], values: list[Any], deserializer: Convert) -> list[Any]:
    producer = Producer({"bootstrap.servers": BOOTSTRAP})
    for serializer, value in zip(serializers, values):
        headers: list[Any] = []
        producer.produce(topic, serializer(value, SerializationContext(topic, MessageField.VALUE, headers)), headers=headers)
    assert producer.flush(30) == 0
    consumer = Consumer({"bootstrap.servers": BOOTSTRAP, "group.id": topic, "auto.offset.reset": "earliest"})
    consumer.subscribe([topic])
    records = consumer.consume(len(values), 30)
    consumer.close()
    return [deserializer(record.value(), SerializationContext(topic, MessageField.VALUE, record.headers())) for record in records]


def avro() -> None:
    schemas = [order_schema("AVRO", "avsc", "shop.Price", version) for version in (1, 2)]
    serializers: list[Convert] = [AvroSerializer(registry(), schema, conf=conf) for schema, conf in zip(schemas, CONFIGS)]
    read = round_trip("python-avro", serializers, ORDERS, AvroDeserializer(registry(), schemas[1]))
    assert read == [ORDERS[0] | {"note": ""}, ORDERS[1]], read


def json() -> None:
    schemas = [order_schema("JSON", "json", "price.json", version) for version in (1, 2)]
    serializers: list[Convert] = [JSONSerializer(schema, registry(), conf=conf) for schema, conf in zip(schemas, CONFIGS)]
    read = round_trip("python-json", serializers, ORDERS, JSONDeserializer(schemas[1], schema_registry_client=registry()))
    assert read == ORDERS, read


def protobuf() -> None:
    classes = [order_class(version) for version in (1, 2)]
    serializers: list[Convert] = [ProtobufSerializer(each, registry(), conf) for each, conf in zip(classes, CONFIGS)]
    orders = [json_format.ParseDict(order, each()) for order, each in zip(ORDERS, classes)]
    read = round_trip("python-protobuf", serializers, orders, ProtobufDeserializer(classes[1], {}, registry()))
    assert [json_format.MessageToDict(order) for order in read] == ORDERS, read


avro()
json()
protobuf()
