// Runs a session again after a temporary failure.
import { setTimeout as sleep } from "node:timers/promises";
import { status } from "@grpc/grpc-js";

export class TemporaryError extends Error {}

// The last two mean that a proxy or a stopping server has reset the stream.
const TEMPORARY_CODES = [status.UNAVAILABLE, status.DEADLINE_EXCEEDED, status.INTERNAL, status.CANCELLED];

// Returns whether another attempt can succeed. Denied access, for example, is final.
export function isTemporary(error) {
  // Without details, gRPC itself has refused a message that is too large.
  if (error.code === status.RESOURCE_EXHAUSTED) return error.metadata.get("grpc-status-details-bin").length > 0;
  // The Secret was renewed between reading the key and the certificate.
  if (error.code === "ERR_OSSL_X509_KEY_VALUES_MISMATCH") return true;
  return error instanceof TemporaryError || TEMPORARY_CODES.includes(error.code);
}

// Decides whether an error is followed by another attempt, and logs it if so.
export function willRetry(name, error, keepTrying) {
  if (!isTemporary(error) || !keepTrying()) return false;
  console.error(`${name} failed, and will try again: ${error.message}`);
  return true;
}

// Each attempt has a new client, because an open one keeps its old certificate and CAs.
export async function retry(open, name, session, keepTrying) {
  for (;;) {
    let client;
    try {
      client = open();
      return await session(client);
    } catch (error) {
      if (!willRetry(name, error, keepTrying)) throw error;
    } finally {
      client?.close();
    }
    await sleep(500 + 1000 * Math.random());
  }
}
