/** Every field that a registration may have is read, except those that this file lists with a reason. */
import { expect, onTestFinished, test, vi } from "vitest";
import { BodyFields } from "../../http/body-fields.ts";
import { readCheck, readService } from "./service-body.ts";

/** Returns the fields that `read` accepts in the bodies, and never looks at. */
function unreadFields(read: (body: BodyFields) => unknown, bodies: readonly object[]): string[] {
  const accept = vi.spyOn(BodyFields.prototype, "refuseUnknown");
  const value = vi.spyOn(BodyFields.prototype, "value");
  onTestFinished(() => void vi.restoreAllMocks());
  for (const body of bodies) read(BodyFields.of(body, ""));
  const looked = new Set<string>(value.mock.calls.flat());
  return [...new Set(accept.mock.calls.flatMap(([known]) => [...known]))]
    .filter((name) => !looked.has(name))
    .sort();
}

/** The token of the request applies, as in Consul. */
const token = "token";
/** Other values than the defaults are refused before the body is read (namespaces.test.ts). */
const scope = ["namespace", "partition"];
/** Responses have them, and clients send responses back. Consul derives them too. */
const derived = ["createindex", "datacenter", "modifyindex", "peername"];
const derivedOfCheck = [
  "definition",
  "exposedport",
  "node",
  "proxygrpc",
  "proxyhttp",
  "servicename",
  "servicetags",
  "type",
];

test("a service has no field without effect", () => {
  const service = {
    Name: "web",
    Weights: {},
    Locality: {},
    Connect: {},
    Ports: [{ Name: "http", Port: 80 }],
    TaggedAddresses: { lan: {} },
  };
  // `service` is the name in the catalog's form, which the caller reads.
  // `serviceWarnings` reads `sidecarservice`: Heddle starts no proxy, and a refusal would keep the service itself out of DNS.
  const listed = [token, ...scope, ...derived, "contenthash", "service", "sidecarservice"];
  expect(unreadFields((body) => readService(body), [service])).toEqual(listed.sort());
});

test("a check has no field without effect", () => {
  const targets = [
    { HTTP: "https://192.0.2.1/" },
    { TCP: "192.0.2.1:80" },
    { UDP: "192.0.2.1:53" },
    { GRPC: "192.0.2.1:80" },
    { H2PING: "192.0.2.1:80" },
    { Args: ["true"] },
    { Args: ["true"], DockerContainerID: "web" },
  ];
  const listed = [
    token,
    ...scope,
    ...derived,
    ...derivedOfCheck,
    // The route reads it.
    "serviceid",
    // As in Consul, `Args` need no shell.
    "shell",
  ];
  const bodies = targets.map((target) => ({ ...target, Interval: "10s" }));
  expect(unreadFields(readCheck, bodies)).toEqual(listed.sort());
});
