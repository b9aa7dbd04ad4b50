// The worker of `cargo acceptance clients` for KafkaJS. tests/process/chaos/worker.rs describes its arguments and lines.
"use strict";

const { writeSync } = require("node:fs");
const { createInterface } = require("node:readline");
const { Kafka, Partitioners, logLevel } = require("kafkajs");

const [bootstrap, role, name, ...topics] = process.argv.slice(2);
const kafka = new Kafka({
  brokers: bootstrap.split(","),
  clientId: name,
  // A JoinGroup request waits for the session of a killed member, and must not time out before that.
  requestTimeout: 10000,
  retry: { maxRetryTime: 2000 },
  logLevel: logLevel.WARN,
  logCreator: () => (entry) => console.error(JSON.stringify({ ...entry.log, stack: undefined })),
});

/** @param {(string | number)[]} words */
function report(...words) {
  writeSync(1, words.join(" ") + "\n");
}

/**
 * @param {Error & {type?: string}} error
 * @returns {string}
 */
function kind(error) {
  console.error(String(error));
  return error.cause instanceof Error ? kind(error.cause) : (error.type ?? error.name);
}

/** @param {Error} error */
function exitAfter(error) {
  report("error", kind(error));
  process.exit(1);
}

/**
 * @param {import("kafkajs").Producer | import("kafkajs").Transaction} sender
 * @param {string[]} words
 */
async function send(sender, words) {
  const messages = [];
  for (let at = 0; at < words.length; at += 2) {
    messages.push({ partition: Number(words[at]), value: words[at + 1] });
  }
  const results = await sender.send({ topic: name, messages, timeout: 5000 });
  for (const { partition, value } of messages) {
    report("acked", value, results.find((result) => result.partition === partition)?.baseOffset ?? -1);
  }
}

async function produce() {
  const producer = kafka.producer({
    idempotent: true,
    transactionalId: role === "transactional" ? name : undefined,
    transactionTimeout: 20000,
    retry: { retries: Number.MAX_SAFE_INTEGER },
    createPartitioner: Partitioners.DefaultPartitioner,
  });
  await producer.connect();
  /** @type {import("kafkajs").Transaction | undefined} */
  let transaction;
  /** @type {Promise<void>[]} */
  const sends = [];
  if (role === "transactional") {
    // Only the first transaction fences the previous process.
    await (await producer.transaction()).abort();
  }
  report("done");
  for await (const line of createInterface({ input: process.stdin })) {
    const [command, ...words] = line.split(" ");
    if (command === "send") {
      // The manual's advice: after a failed send, this producer would use its sequence numbers again.
      sends.push(send(transaction ?? producer, words).catch(exitAfter));
      continue;
    }
    // KafkaJS does not wait for the sends of a transaction that ends.
    await Promise.all(sends.splice(0));
    if (command === "begin") {
      transaction = await producer.transaction();
    } else {
      await (command === "commit" ? transaction?.commit() : transaction?.abort());
    }
    report("done");
  }
}

async function consume() {
  const consumer = kafka.consumer({ groupId: name, sessionTimeout: 6000, heartbeatInterval: 2000, maxWaitTimeInMs: 500 });
  consumer.on(consumer.events.CRASH, ({ payload }) =>
    payload.restart ? report("error", kind(payload.error)) : exitAfter(payload.error),
  );
  consumer.on(consumer.events.COMMIT_OFFSETS, ({ payload }) => {
    for (const { topic, partitions } of payload.topics) {
      partitions.forEach(({ partition, offset }) => report("committed", topic, partition, offset));
    }
  });
  await consumer.connect();
  await consumer.subscribe({ topics, fromBeginning: true });
  await consumer.run({
    eachMessage: async ({ topic, partition, message }) => report("read", topic, partition, message.offset, String(message.value)),
  });
}

(role === "consumer" ? consume() : produce()).catch(exitAfter);
