// Publishes one message to a Store, then consumes and acknowledges it: node store.js 127.0.0.1:7672
import { promisify } from "node:util";
import { connect } from "./connect.js";

const store = connect("store", "StoreService", ...process.argv.slice(2));

const message = { address: "orders.eu.new", body: Buffer.from("hello from Node") };
const { results: [result] } = await promisify(store.Send).call(store, { messages: [message] });
if (result.outcome !== "OUTCOME_CONFIRMED") throw new Error(`not stored: ${result.outcome} ${result.reason}`);

const consume = store.Consume();
consume.write({ start: { queue: "orders" } });
for await (const { deliveries, settled } of consume) {
  for (const { number, message } of deliveries) {
    console.log(message.body.toString());
    consume.write({ settlements: [{ first: number, count: 1, disposition: "DISPOSITION_ACK" }] });
  }
  if (settled.length > 0) break; // A worker would go on.
}
consume.cancel();
store.close();
