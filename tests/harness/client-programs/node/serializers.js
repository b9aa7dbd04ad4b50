// Produces and consumes two versions of a schema with a reference, in each format, through Confluent's serializers.
//
// Arguments: the bootstrap servers, the registry's URL, the folder of the schemas, and a folder with their descriptor sets.
const assert = require("node:assert/strict");
const { readFileSync } = require("node:fs");
const protobuf = require("@bufbuild/protobuf");
const { FileDescriptorSetSchema } = require("@bufbuild/protobuf/wkt");
const confluent = require("@confluentinc/schemaregistry");
const { Kafka, logLevel } = require("kafkajs");

/** @typedef {{id: number, price: {cents: number}, note?: string}} Order */

const [bootstrap, url, schemas, descriptors] = process.argv.slice(2);
const kafka = new Kafka({ brokers: bootstrap.split(","), logLevel: logLevel.NOTHING });
const { VALUE } = confluent.SerdeType;
/** @type {Order[]} */
const orders = [
  { id: 1, price: { cents: 100 } },
  { id: 2, price: { cents: 200 }, note: "gift" },
];

/** Each serializer has its own client, so that no cache hides a request. */
function registry() {
  return new confluent.SchemaRegistryClient({ baseURLs: [url] });
}

/** @type {(topic: string, schemaType: string, extension: string, name: string, version: number) => Promise<void>} */
async function register(topic, schemaType, extension, name, version) {
  const subject = `price.${extension}`;
  await registry().register(subject, { schemaType, schema: readFileSync(`${schemas}/${subject}`, "utf8") });
  const schema = readFileSync(`${schemas}/v${version}/order.${extension}`, "utf8");
  await registry().register(`${topic}-value`, { schemaType, schema, references: [{ name, subject, version: 1 }] });
}

/** @type {(topic: string, serialize: (version: number, order: Order) => Promise<Buffer>, deserializer: confluent.Deserializer) => Promise<void>} */
async function roundTrip(topic, serialize, deserializer) {
  const producer = kafka.producer();
  await producer.connect();
  for (const [index, order] of orders.entries()) {
    await producer.send({ topic, messages: [{ value: await serialize(index + 1, order) }] });
  }
  await producer.disconnect();
  const consumer = kafka.consumer({ groupId: topic, maxWaitTimeInMs: 100 });
  await consumer.subscribe({ topic, fromBeginning: true });
  /** @type {Buffer[]} */
  const values = [];
  await new Promise((resolve, reject) => {
    /** @type {import("kafkajs").EachMessageHandler} */
    const eachMessage = async ({ message }) => {
      if (values.push(message.value ?? Buffer.alloc(0)) === orders.length) resolve(undefined);
    };
    consumer.run({ eachMessage }).catch(reject);
  });
  await consumer.disconnect();
  for (const [index, order] of orders.entries()) {
    const read = await deserializer.deserialize(topic, values[index]);
    assert.deepEqual([read.id, read.price.cents, read.note], [order.id, order.price.cents, order.note], topic);
  }
}

async function main() {
  const latest = { useLatestVersion: true };
  await roundTrip(
    "node-avro",
    async (version, order) => {
      await register("node-avro", "AVRO", "avsc", "shop.Price", version);
      return new confluent.AvroSerializer(registry(), VALUE, latest).serialize("node-avro", order);
    },
    new confluent.AvroDeserializer(registry(), VALUE, {}),
  );
  await roundTrip(
    "node-json",
    async (version, order) => {
      await register("node-json", "JSON", "json", "price.json", version);
      return new confluent.JsonSerializer(registry(), VALUE, { ...latest, validate: true }).serialize("node-json", order);
    },
    new confluent.JsonDeserializer(registry(), VALUE, { validate: true }),
  );
  await roundTrip(
    "node-protobuf",
    (version, order) => {
      const files = protobuf.fromBinary(FileDescriptorSetSchema, readFileSync(`${descriptors}/v${version}.binpb`));
      const type = protobuf.createFileRegistry(files).getMessage("shop.Order") ?? assert.fail("the descriptors lack shop.Order");
      const serializer = new confluent.ProtobufSerializer(registry(), VALUE, { autoRegisterSchemas: true });
      serializer.registry.add(type);
      return serializer.serialize("node-protobuf", protobuf.fromJson(type, order));
    },
    new confluent.ProtobufDeserializer(registry(), VALUE, {}),
  );
}

main();
