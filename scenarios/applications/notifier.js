// Writes a notification for each order.
//
// Bug: the program gives up on the first retriable error. It exits with status 0, so it is not
// restarted.
// Fix: propagate the error to the consumer, which redelivers the order.

const { Kafka } = require("kafkajs");

const fixed = process.argv.includes("--fixed");
const kafka = new Kafka({ brokers: process.env.KAFKA_BOOTSTRAP_SERVERS.split(",") });
const consumer = kafka.consumer({ groupId: "notifier" });
const producer = kafka.producer({ retry: { retries: 0 } });

async function notify({ message: { key, value } }) {
  try {
    await producer.send({ topic: "notifications", messages: [{ key, value }] });
  } catch (error) {
    if (fixed) throw error;
    console.error(`Kafka is down: ${error.message}`);
    process.exit();
  }
}

async function main() {
  consumer.on(consumer.events.CRASH, () => process.exit(1));
  await producer.connect();
  await consumer.connect();
  await consumer.subscribe({ topic: "orders", fromBeginning: true });
  await consumer.run({ eachMessage: notify });
}

main();
