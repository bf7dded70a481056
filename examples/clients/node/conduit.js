// Subscribes to a pattern on a ConduitNode, and publishes a sample that matches it: node conduit.js 127.0.0.1:7449
import { once } from "node:events";
import { status } from "@grpc/grpc-js";
import { App } from "./app.js";
import { call, withDeadline } from "./connect.js";
import { TemporaryError } from "./retry.js";

const app = new App("conduit", "ConduitService");

// The declarations last as long as the Attach stream.
async function attached(node, use) {
  const attachment = node.Attach({ program: "node-example" });
  attachment.on("data", ({ events }) => events.forEach(({ reason }) => console.error(reason)));
  attachment.on("error", () => {}); // The other calls then fail too.
  try {
    const [{ client }] = await once(attachment, "data");
    await use(client);
  } catch (error) {
    throw error.code === status.NOT_FOUND ? new TemporaryError(error.message) : error; // The attachment has ended.
  } finally {
    attachment.cancel();
  }
}

// A sample is sent again unless a subscriber has taken it, so it can arrive twice.
async function publish(node, client) {
  const { declaration: publisher } = await call(node, "DeclarePublisher", { client, uri: "/plant/oven-1/temp" });
  await app.produce(async ({ body }) => {
    const stream = node.Publish(withDeadline()); // A busy publisher keeps its stream, and sends batches.
    stream.end({ client, publisher, samples: [body] });
    const responses = await stream.toArray();
    const [result] = responses.flatMap(({ results }) => results);
    if (result.reason === "SAMPLE_TOO_LARGE") throw new Error(`sample refused: ${result.problem}`);
    if (result.accepted === "0" || result.unmatched !== "0") throw new TemporaryError(JSON.stringify(result));
    const drained = await call(node, "DrainPublisher", { client, publisher });
    if (drained.lost !== "0" || drained.discarded !== "0") throw new TemporaryError(JSON.stringify(drained));
  });
}

async function subscribe(node, client, ready) {
  const { declaration } = await call(node, "DeclareSubscriber", { client, uri: "/plant/*/temp" });
  const stream = node.Subscribe({ client, subscriber: declaration });
  let leaving = false;
  // After Undeclare, the node sends the queued samples, and ends the stream with NOT_FOUND.
  const leave = () => {
    leaving = true;
    call(node, "Undeclare", { client, declaration }).catch(() => stream.cancel());
  };
  stream.once("metadata", () => ready(leave));
  try {
    for await (const { deliveries, last } of stream) {
      if (last) {
        stream.cancel(); // This tells the node that all samples have arrived.
        throw new TemporaryError("the node is stopping");
      }
      for (const { uri, samples } of deliveries) {
        for (const sample of samples) console.log(uri, sample.toString());
      }
    }
  } catch (error) {
    if (!leaving || error.code !== status.NOT_FOUND) throw error;
  }
}

const finish = await app.receive((node, ready) => attached(node, (client) => subscribe(node, client, ready)));
await app.run("sender", (node) => attached(node, (client) => publish(node, client)));
await finish();
