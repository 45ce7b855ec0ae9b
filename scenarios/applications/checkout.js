// Accepts orders over HTTP, and publishes each one.
//
// Bug: the response is sent before Kafka acknowledges the record. A crash or a delivery error then
// loses an order that the customer believes was placed.
// Fix: wait for the acknowledgement, and respond with an error if the delivery fails.

const { createServer } = require("node:http");
const { json } = require("node:stream/consumers");
const { Kafka } = require("kafkajs");

const fixed = process.argv.includes("--fixed");
const kafka = new Kafka({ brokers: process.env.KAFKA_BOOTSTRAP_SERVERS.split(",") });
const producer = kafka.producer();

async function checkout(request, response) {
  if (request.method !== "POST" || request.url !== "/orders") return response.writeHead(404).end();
  const order = await json(request).catch(() => null);
  if (!order?.id) return response.writeHead(400).end();
  try {
    const messages = [{ key: String(order.id), value: JSON.stringify(order) }];
    const delivery = producer.send({ topic: "orders", messages });
    if (fixed) await delivery;
    else delivery.catch(console.error);
    response.writeHead(201).end();
  } catch (error) {
    console.error(error);
    response.writeHead(503).end();
    // After a timeout during its handshake, kafkajs fails every send with "Broker not connected".
    if (error.name === "KafkaJSNumberOfRetriesExceeded") process.exit(1);
  }
}

async function main() {
  await producer.connect();
  createServer(checkout).listen(8080);
}

main();
