/** Nodes of earlier releases read these records, so their form is released. */
import { expect, test } from "vitest";
import { parseIp } from "../base/addr/index.ts";
import { evaluatedGroups, isNodeFact, tenantOpenings } from "../registry/index.ts";
import { assertNotReserved } from "../registry/internal-records.ts";
import { releasedAddresses } from "./conntrack/release-log.ts";
import { furtherAddresses } from "./egress-names/further-addresses.ts";
import { poolAddresses } from "./peers/agent/closed-addresses.ts";

const ip = parseIp("10.1.0.2");
const facts = [
  [
    evaluatedGroups,
    "digest",
    "0000000000000000.policy-peers",
    [{ id: "policy-peers:0000000000000000:evaluated", meta: { groups: "digest" } }],
  ],
  [
    poolAddresses,
    [ip],
    "0000000000000001.policy-peers",
    [
      { id: "policy-peers:0000000000000001:10.1.0.2", address: ip },
      { id: "policy-peers:0000000000000001:published", address: "" },
    ],
  ],
  [
    releasedAddresses,
    { id: "log", count: 7, entries: [false, true].map((isReused) => ({ ip, isReused })) },
    "addresses.released",
    [{ id: "heddle-released:addresses", tags: [ip, "10.1.0.2 reused"], meta: { log: "log", count: "7" } }],
  ],
  [furtherAddresses, [ip], "addresses.hosts", [{ id: "heddle-released:host-addresses", tags: [ip] }]],
  [
    tenantOpenings,
    { api: { port: 8501 }, ports: [{ protocol: "tcp", hostPort: 8080, ip, port: 80 }] },
    "openings.tenants",
    [{ id: "heddle-released:tenant-openings:0", tags: ["https 8501", "tcp 8080 10.1.0.2 80"] }],
  ],
] as const;

test.each(facts.map(([fact, value, name, expected]) => ({ fact, value, name, expected })))(
  "$name has its released records, which only a node can write",
  ({ fact, value, name, expected }) => {
    const records = fact.records("n1", value as never);
    expect(records).toMatchObject(expected.map((each) => ({ ...each, node: "n1", name, kind: "container" })));
    expect(fact.read(records.map((service) => ({ service })))).toEqual(new Map([["n1", value]]));
    expect(fact.read(records.map((each) => ({ service: { ...each, kind: "" } }))).size).toBe(0);
    for (const { id } of records) expect(() => assertNotReserved("register", id)).toThrow("internal record");
    expect(isNodeFact(name)).toBe(true);
  },
);
