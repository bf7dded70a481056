// Starts and stops an example, and supplies the messages that it sends.
import { randomUUID } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { connect } from "./connect.js";
import { isTemporary, retry } from "./retry.js";

const STOP_TIMEOUT_MS = 25_000; // By default, Kubernetes kills a pod after 30 seconds.

function fail(problem) {
  console.error(problem);
  process.exit(1);
}

export class App {
  id = randomUUID();
  #sent = 0;
  #stopping = false;

  // Reads the command line, and handles the signals.
  constructor(name, service) {
    const { values, positionals } = parseArgs({ options: { loop: { type: "boolean" } }, allowPositionals: true });
    this.loop = values.loop;
    this.open = () => connect(name, service, ...positionals);
    for (const signal of ["SIGTERM", "SIGINT"]) {
      process.once(signal, () => {
        this.#stopping = true;
        setTimeout(fail, STOP_TIMEOUT_MS, "stopped with unfinished work").unref();
      });
    }
  }

  continues = () => this.loop && !this.#stopping;

  // Runs a session, with retries for as long as the program continues.
  run(name, session) {
    return this.finish(name, retry(this.open, name, session, this.continues));
  }

  // Exits if the work fails. An outage during a stop is only logged, so that the other sessions can finish.
  async finish(name, work) {
    try {
      await work;
    } catch (error) {
      if (this.#stopping && isTemporary(error)) console.error(`${name} stopped after a failure: ${error.message}`);
      else fail(`${name} failed: ${error.message}`);
    }
  }

  // Runs a receiver in the background, and returns once that has called `ready` with a function that ends its stream.
  // The result calls that function, and waits for the receiver.
  async receive(receiver) {
    let running, leave;
    let finishing = false;
    await new Promise((started) => {
      const ready = (leaveStream) => {
        leave = leaveStream;
        if (finishing) leave();
        started();
      };
      const session = (client) => receiver(client, ready).finally(() => (leave = undefined));
      running = this.run("receiver", session).then(started);
    });
    return () => {
      finishing = true;
      leave?.();
      return running;
    };
  }

  // Calls `send` once, or every second with --loop. After an error, the next call begins with the failed message.
  async produce(send) {
    do {
      const number = this.#sent + 1;
      const text = this.loop ? `hello from Node ${number}` : "hello from Node";
      await send({ number, body: Buffer.from(text) });
      this.#sent = number;
      if (this.continues()) await sleep(1000);
    } while (this.continues());
  }
}
