// Writes a notification for each order.
//
// Mistake: it gives up at the first retriable error. It exits as if it had finished, so nothing
// starts it again.
// Repair: leave the error to the consumer, which delivers the order again.

const { Kafka } = require("kafkajs");

const repaired = process.argv.includes("--repaired");
const kafka = new Kafka({ brokers: process.env.KAFKA_BOOTSTRAP_SERVERS.split(",") });
const consumer = kafka.consumer({ groupId: "notifier" });
const producer = kafka.producer({ retry: { retries: 0 } });

async function notify({ message: { key, value } }) {
  try {
    await producer.send({ topic: "notifications", messages: [{ key, value }] });
  } catch (error) {
    if (repaired) throw error;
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
