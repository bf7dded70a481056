// Joins a swarm at an Announcer, prints its size, and leaves it: node announcer.js 127.0.0.1:7969
import { randomBytes } from "node:crypto";
import { App } from "./app.js";
import { call } from "./connect.js";
import { TemporaryError } from "./retry.js";

const infoHash = Buffer.from("an example torrent.."); // 20 bytes
const seeder = { infoHash, peerId: randomBytes(20), port: 6881, left: 0, event: "EVENT_STARTED" };
let due = 0;

async function announce(tracker) {
  const { answers } = await call(tracker, "Announce", { announces: [seeder] });
  const [{ failure, retryAfter, interval }] = answers;
  due = performance.now() + 1000 * (failure ? retryAfter : interval);
  if (failure) throw retryAfter > 0 ? new TemporaryError(failure) : new Error(`announce refused: ${failure}`);
  seeder.event = "EVENT_UNSPECIFIED";
}

async function poll(tracker) {
  if (performance.now() >= due) await announce(tracker);
  const { swarms } = await call(tracker, "Scrape", { infoHashes: [infoHash] });
  console.log("seeders:", swarms[0].complete);
}

const app = new App("announcer", "AnnouncerService");
await app.run("sender", async (tracker) => {
  await app.produce(() => poll(tracker));
  seeder.event = "EVENT_STOPPED";
  await announce(tracker);
});
