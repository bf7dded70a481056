// Calls the example's publisher for each input line, "publish NAME ADDRESS" or "cancel NAME", and prints the outcomes.
// A name that is repeated publishes the same item again. The message named "invalid" cannot be encoded.
import { createInterface } from "node:readline";
import { connect } from "./connect.js";
import { Publisher } from "./publisher.js";
import { isTemporary } from "./retry.js";

const shared = new Publisher(() => connect("store", "StoreService", process.argv[2]), isTemporary);
const items = {};
const controllers = {};
for await (const line of createInterface(process.stdin)) {
  const [command, name, address] = line.split(" ");
  if (command === "cancel") {
    controllers[name].abort();
    continue;
  }
  items[name] ??= { message: { address, body: Buffer.from(name), headers: name === "invalid" ? "text" : {} } };
  controllers[name] = new AbortController();
  shared.publish(items[name], controllers[name].signal).then(
    ({ outcome }) => console.log(name, outcome),
    () => console.log(name, "error"),
  );
}
