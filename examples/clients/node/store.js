// Publishes a message to a Store, and consumes and acknowledges it: node store.js 127.0.0.1:7672
import { App } from "./app.js";
import { call } from "./connect.js";
import { TemporaryError } from "./retry.js";

const app = new App("store", "StoreService");

async function send(store, { number, body }) {
  // With a name and a number, the call is safe to repeat.
  const request = { publisher: app.id, first: number, messages: [{ address: "orders.eu.new", body }] };
  const { results } = await call(store, "Send", request);
  const [{ outcome, reason, code, tooLarge }] = results;
  if (outcome === "OUTCOME_CONFIRMED" || outcome === "OUTCOME_DUPLICATE") return;
  // For example, the queue is full.
  if (outcome === "OUTCOME_REFUSED" && code === 0 && !tooLarge) throw new TemporaryError(reason);
  throw new Error(`not stored: ${outcome} ${reason}`);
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

const sender = (store) => app.produce((message) => send(store, message));
if (app.loop) {
  const finish = await app.receive(consume);
  await app.run("sender", sender);
  await finish();
} else {
  await app.run("sender", sender);
  await app.run("receiver", (store) => consume(store, () => {}));
}
