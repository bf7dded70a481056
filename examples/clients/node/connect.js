// Creates a client from a service's proto file. No code is generated.
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import grpc from "@grpc/grpc-js";
import { loadSync } from "@grpc/proto-loader";

const protos = fileURLToPath(new URL("../../../protos", import.meta.url));
const CALL_TIMEOUT_MS = 10_000;
const CHANNEL_OPTIONS = {
  // A receiver sends nothing by itself, so only a ping shows that its connection is gone.
  "grpc.keepalive_time_ms": 20_000,
  "grpc.keepalive_timeout_ms": 10_000,
  // Otherwise a new client could share the broken connection of an old one.
  "grpc.use_local_subchannel_pool": 1,
};
const packages = {};

// Uses mutual TLS if it is given a directory with the three files, such as a mounted Secret.
function credentials(directory) {
  if (directory === undefined) return grpc.credentials.createInsecure();
  const read = (name) => readFileSync(join(directory, name));
  return grpc.credentials.createSsl(read("ca.crt"), read("tls.key"), read("tls.crt"));
}

// gRPC would follow https_proxy even to this machine or to a Service of the cluster, which a proxy cannot reach.
function proxyOptions(address) {
  const isDirect = /^(localhost|127\.[\d.]+|\[::1\]):|\.svc(\.cluster\.local)?:/.test(address);
  return isDirect ? { "grpc.enable_http_proxy": 0 } : {};
}

function load(name) {
  const options = { includeDirs: [protos], enums: String, longs: String, defaults: true };
  const { forebay } = grpc.loadPackageDefinition(loadSync(`forebay/${name}/v1/${name}.proto`, options));
  return forebay[name].v1;
}

// The directory of a mounted Secret can take the place of the last two arguments.
export function connect(name, service, address, tlsDirectory) {
  if (address === undefined) throw new Error("expected the arguments SECRET_DIRECTORY, or ADDRESS [TLS_DIRECTORY]");
  if (address.includes("/") && !address.includes(":")) {
    tlsDirectory = address;
    address = readFileSync(join(tlsDirectory, "FOREBAY_ADDRESS"), "utf8").trim();
  }
  packages[name] ??= load(name);
  const options = { ...CHANNEL_OPTIONS, ...proxyOptions(address) };
  return new packages[name][service](address, credentials(tlsDirectory), options);
}

export function withDeadline() {
  return { deadline: Date.now() + CALL_TIMEOUT_MS };
}

// Calls a method that has a single response.
export function call(client, method, request) {
  return promisify(client[method]).call(client, request, withDeadline());
}
