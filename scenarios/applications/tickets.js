// Publishes each ticket once, and prints each one that Kafka has acknowledged.
//
// Bug: idempotence is disabled (the default). If a response is lost, the producer resends the
// ticket, and it is stored twice.
// Fix: use an idempotent producer.

const { setTimeout: sleep } = require("node:timers/promises");
const { Kafka } = require("kafkajs");

const fixed = process.argv.includes("--fixed");
const kafka = new Kafka({ brokers: process.env.KAFKA_BOOTSTRAP_SERVERS.split(",") });
const producer = kafka.producer({ idempotent: fixed, retry: { retries: 5 } });

async function main() {
  await producer.connect();
  for (let number = 1; ; number++) {
    const id = `${process.env.REHEARSAL_PROCESS}-${number}`;
    await producer.send({ topic: "tickets", messages: [{ key: id, value: "sold" }] });
    console.log(`rehearsal: sent ${id}`);
    await sleep(100);
  }
}

main();
