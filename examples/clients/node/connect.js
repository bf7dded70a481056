// Creates a client from a service's proto file. No code is generated.
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import grpc from "@grpc/grpc-js";
import { loadSync } from "@grpc/proto-loader";

const protos = fileURLToPath(new URL("../../../protos", import.meta.url));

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

export function connect(name, service, address, tlsDirectory) {
  const options = { includeDirs: [protos], enums: String, longs: String, defaults: true };
  const { forebay } = grpc.loadPackageDefinition(loadSync(`forebay/${name}/v1/${name}.proto`, options));
  return new forebay[name].v1[service](address, credentials(tlsDirectory), proxyOptions(address));
}
