import { expect, test } from "vitest";
import { parseCidr, parseIp, privateRanges } from "../../base/addr/index.ts";
import type { FabricNetwork } from "../desired.ts";
import { floorRefusal } from "./floor-refusal.ts";

const network = (pool: string, more: Partial<FabricNetwork>): FabricNetwork => ({
  name: pool,
  pools: [parseCidr(pool)],
  backend: "vxlan",
  masquerade: true,
  policy: "isolated",
  ...more,
});
const own = network("10.1.0.0/16", { tenant: "a", deny: [parseCidr("10.0.0.0/8")] });
const facts = {
  networks: [
    own,
    network("10.2.0.0/16", { tenant: "a" }),
    network("10.3.0.0/16", { tenant: "b" }),
    network("10.4.0.0/16", { policy: "shared" }),
  ],
  serviceRanges: [parseCidr("10.99.0.0/24")],
  publicRanges: [parseCidr("198.51.100.0/28")],
  hostAddresses: new Set([parseIp("192.0.2.1")]),
  floor: {
    machines: [parseIp("192.0.2.2")],
    apis: [{ ip: parseIp("192.0.2.2"), port: 8501 }],
    ownApi: { port: 8501 },
    remotePorts: [],
  },
};

test.each<[string, number, string | undefined]>([
  ["192.168.1.9", 80, "tenant-site"],
  ["192.168.1.9", 53, undefined],
  ["192.168.5.9", 80, undefined],
  ["10.4.0.1", 80, undefined],
  ["203.0.113.9", 80, undefined],
])("floorRefusal() judges a tenant's connection to %s:%d at a site", (to, port, kind) => {
  const from = network("10.1.0.0/16", { tenant: "a", allow: [parseCidr("192.168.5.0/24")] });
  const opening = { protocol: "tcp", destination: parseIp(to), port } as const;
  expect(floorRefusal(from, opening, { ...facts, siteRanges: privateRanges })?.kind).toBe(kind);
});

test.each<[string, string, number, string | undefined, string | undefined]>([
  ["its own network within a denied range", "10.1.0.2", 80, undefined, undefined],
  ["a denied range", "10.200.0.1", 80, undefined, "denied"],
  ["a denied range by a service address", "10.200.0.1", 80, "10.99.0.1", "denied"],
  ["a shared network by a service address", "10.4.0.1", 80, "10.99.0.1", undefined],
  ["another tenant by a public address", "10.3.0.1", 80, "198.51.100.1", "tenant"],
  ["another tenant by a published port", "10.3.0.1", 80, "192.0.2.1", "tenant-node"],
  ["its further network by a published port", "10.2.0.1", 80, "192.0.2.2", undefined],
  ["its further network by a service address", "10.2.0.1", 80, "10.99.0.1", "tenant"],
  ["DNS", "169.254.1.1", 53, undefined, undefined],
  ["the API of its node", "192.0.2.1", 8501, undefined, undefined],
  ["the API of another node", "192.0.2.2", 8501, undefined, undefined],
  ["SSH of its node", "192.0.2.1", 22, undefined, "tenant-node"],
  ["DNS of another node", "192.0.2.2", 53, undefined, "tenant-node"],
  ["the outside", "192.0.2.9", 22, undefined, undefined],
])("floorRefusal() judges a tenant's connection to %s", (_, to, port, dialled, kind) => {
  const opening = {
    protocol: "tcp" as const,
    destination: parseIp(to),
    port,
    ...(dialled && { dialled: parseIp(dialled) }),
  };
  expect(floorRefusal(own, opening, facts)?.kind).toBe(kind);
});
