// Offers a news article to an Outfeed, and prints its verdict: node outfeed.js 127.0.0.1:7119
import { App } from "./app.js";
import { withDeadline } from "./connect.js";

const app = new App("outfeed", "OutfeedService");

// Each attempt has the same Message-ID, so that a copy gets OUTCOME_DUPLICATE.
function article({ number, body }) {
  const lines = [
    "Path: example.org!not-for-mail",
    "From: alice@example.org",
    "Newsgroups: misc.test",
    "Subject: Hello",
    `Date: ${new Date().toUTCString()}`,
    `Message-ID: <${number}.${app.id}@example.org>`,
    "",
    body,
  ];
  return { content: Buffer.from(lines.join("\r\n") + "\r\n") };
}

// This uses a stream for one article. A busy feed keeps its stream, and sends batches without waiting for verdicts.
async function offer(outfeed, message) {
  const stream = outfeed.Offer(withDeadline());
  stream.end({ first: message.number, articles: [article(message)] });
  for await (const { verdicts } of stream) {
    for (const { outcome, reason } of verdicts) {
      if (outcome === "OUTCOME_REJECTED") throw new Error(`article rejected: ${reason}`);
      console.log(outcome, message.body.toString());
    }
  }
}

await app.run("sender", (outfeed) => app.produce((message) => offer(outfeed, message)));
