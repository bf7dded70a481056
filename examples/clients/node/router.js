// Joins a group at a Router, and answers a request to that group: node router.js 127.0.0.1:7720
import { status } from "@grpc/grpc-js";
import { App } from "./app.js";
import { call } from "./connect.js";
import { TemporaryError } from "./retry.js";

// A group, unlike a thread's name, allows several replicas, and is never taken by a connection that has broken.
const GROUP = "node-shouters";

// This is repeated even if its outcome is unknown. That is correct only if a request may be handled twice.
async function ask(router, { body }) {
  const request = { recipient: GROUP, distribution: "DISTRIBUTION_ONE_MEMBER", message: { name: "shout", body } };
  try {
    const { message } = await call(router, "Request", request);
    console.log(message.body.toString());
  } catch (error) {
    // The group has no member, or the member has disconnected.
    throw [status.NOT_FOUND, status.UNKNOWN].includes(error.code) ? new TemporaryError(error.message) : error;
  }
}

async function answer(router, ready) {
  const stream = router.Subscribe();
  stream.write({ start: { groups: [GROUP] } });
  for await (const { address, deliveries } of stream) {
    // After `drain`, the Router ends the stream once all deliveries are acknowledged.
    if (address) ready(() => stream.write({ drain: true }));
    for (const { id, message } of deliveries) {
      const reply = { name: "shouted", body: Buffer.from(message.body.toString().toUpperCase()) };
      stream.write({ acks: [{ id, reply }] });
    }
  }
}

const app = new App("router", "RouterService");
const finish = await app.receive(answer);
await app.run("sender", (router) => app.produce((message) => ask(router, message)));
await finish();
