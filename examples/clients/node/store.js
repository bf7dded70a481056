// Publishes a message to a Store, and consumes and acknowledges it: node store.js 127.0.0.1:7672
import { setTimeout as sleep } from "node:timers/promises";
import { App } from "./app.js";
import { Publisher } from "./publisher.js";
import { TemporaryError, willRetry } from "./retry.js";

const app = new App("store", "StoreService");
const retry = (error) => willRetry("sender", error, app.continues);

async function produce() {
  const orders = new Publisher(app.open, retry); // All parts of a program should share one.
  try {
    await app.produce(({ body }) => send(orders, { message: { address: "orders.eu.new", body } }));
  } finally {
    orders.close();
  }
}

async function send(publisher, item) {
  for (;;) {
    const { outcome, reason, code, tooLarge } = await publisher.publish(item);
    if (outcome === "OUTCOME_CONFIRMED" || outcome === "OUTCOME_DUPLICATE") return;
    const isTemporary = outcome === "OUTCOME_REFUSED" && code === 0 && !tooLarge; // For example, the queue is full.
    const error = isTemporary ? new TemporaryError(reason) : new Error(`not stored: ${outcome} ${reason}`);
    if (!retry(error)) throw error;
    await sleep(1000);
  }
}

// A message is delivered again if the stream breaks before its acknowledgement is durable.
async function consume(store, ready) {
  const stream = store.Consume();
  let lastSeen = 0;
  // The Store returns later deliveries to the queue, and ends the stream once the acknowledgements are durable.
  const leave = () => stream.end({ lastSeen });
  stream.write({ start: { queue: "orders", prefetch: 10, autoCredit: true } });
  ready(leave);
  for await (const { deliveries } of stream) {
    if (stream.writableEnded) continue;
    for (const { number, message } of deliveries) {
      console.log(message.body.toString());
      stream.write({ settlements: [{ first: number, count: 1, disposition: "DISPOSITION_ACK" }] });
      lastSeen = number;
    }
    if (!app.loop && deliveries.length > 0) leave();
  }
}

if (app.loop) {
  const finish = await app.receive(consume);
  await app.finish("sender", produce());
  await finish();
} else {
  await app.finish("sender", produce());
  await app.run("receiver", (store) => consume(store, () => {}));
}
