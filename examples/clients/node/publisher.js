// Publishes to a Store. Concurrent calls share requests, which is much faster than a request for each.
import { randomUUID } from "node:crypto";
import { setImmediate as nextTurn, setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";

const MAX_MESSAGES = 1000;
const MAX_BYTES = 1 << 20;
const CALL_TIMEOUT_MS = 10_000;
const RETRY_DELAY_MS = 1000;

const isAwaited = ({ signal }) => !signal?.aborted;

// Sends one request at a time, with the messages of all callers that are waiting.
export class Publisher {
  #name = randomUUID();
  #lastNumber = 0;
  #calls = [];
  #isRunning = false;
  #isClosed = false;
  #open;
  #retry;
  #client;

  // `open` returns a client. After a request has failed, `retry(error)` says whether to repeat it on a new one.
  constructor(open, retry) {
    this.#open = open;
    this.#retry = retry;
    this.#client = open();
  }

  // Returns the Store's result for `item.message`. After an error or a refusal, a queue may have the message.
  // To try again without a duplicate, give the same item, unchanged, to the same publisher.
  async publish(item, signal) {
    if (this.#isClosed) throw new Error("the publisher is closed");
    signal?.throwIfAborted();
    // An invalid message must not fail the request of other callers.
    const size = this.#client.Send.requestSerialize({ messages: [item.message] }).length;
    const { promise, resolve, reject } = Promise.withResolvers();
    const abort = () => reject(signal.reason);
    signal?.addEventListener("abort", abort);
    this.#calls.push({ item, size, signal, resolve, reject });
    if (!this.#isRunning) this.#run();
    return promise.finally(() => signal?.removeEventListener("abort", abort));
  }

  // Fails the calls that are still to be sent, or whose request fails.
  close() {
    this.#isClosed = true;
    this.#client.close();
  }

  async #run() {
    this.#isRunning = true;
    while (this.#calls.length > 0) {
      await nextTurn(); // The callers that have just got their results join the next request.
      const batch = this.#gather();
      try {
        const results = batch.length > 0 ? await this.#send(batch) : [];
        batch.forEach((call, index) => call.resolve(results[index]));
      } catch (error) {
        for (const call of batch) call.reject(error);
      }
    }
    this.#isRunning = false;
  }

  // The items of a request have consecutive numbers, by which a queue recognizes them.
  #gather() {
    this.#calls = this.#calls.filter(isAwaited);
    let count = 0;
    let bytes = 0;
    for (const { item, size } of this.#calls.slice(0, MAX_MESSAGES)) {
      const number = item.number ?? this.#lastNumber + 1;
      bytes += size;
      if (count > 0 && (number !== this.#calls[0].item.number + count || bytes > MAX_BYTES)) break;
      item.number = number;
      this.#lastNumber = Math.max(number, this.#lastNumber);
      count++;
    }
    return this.#calls.splice(0, count);
  }

  // Repeats a request for as long as a caller waits for it. The numbers make that safe.
  async #send(batch) {
    const messages = batch.map(({ item }) => item.message);
    const request = { publisher: this.#name, first: batch[0].item.number, messages };
    for (let hasFailed = false; ; hasFailed = true) {
      try {
        if (this.#isClosed) throw new Error("the publisher is closed");
        if (hasFailed) this.#reopen();
        const options = { deadline: Date.now() + CALL_TIMEOUT_MS };
        return (await promisify(this.#client.Send).call(this.#client, request, options)).results;
      } catch (error) {
        if (this.#isClosed || !this.#retry(error) || !batch.some(isAwaited)) throw error;
      }
      await sleep(RETRY_DELAY_MS);
    }
  }

  // An open client would keep its old certificate and CAs.
  #reopen() {
    const client = this.#open();
    this.#client.close();
    this.#client = client;
  }
}
