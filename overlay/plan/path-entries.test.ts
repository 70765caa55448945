import { describe, expect, test } from "vitest";
import { type Ip, parseCidr, parseIp } from "../../base/addr/index.ts";
import type { RoutePath } from "../../kernel/index.ts";
import { localNode, remoteNode, webNetwork } from "../../test/fixtures/overlay-nodes.ts";
import type { NodeDesired } from "../desired.ts";
import { type EntryTable, entryKey, type TableEntry } from "../entry/table-entry.ts";
import type { TablesObserved } from "../observed/observed.ts";
import { designNode } from "./design.ts";
import { pathEntries } from "./path-entries.ts";

const container = parseIp("10.1.2.7");
const desired: NodeDesired = {
  self: { ...localNode, blocks: [parseCidr("10.1.1.0/26")] },
  networks: [webNetwork],
  remotes: [{ ...remoteNode, prefixes: [{ network: "web", cidr: parseCidr("10.1.2.0/26") }] }],
  endpoints: [],
};
const observed: TablesObserved = {
  links: [{ index: 2, name: "eth0", mtu: 1500, up: true, detail: { kind: "other", type: "device" } }],
  addresses: [{ linkIndex: 2, ip: parseIp("192.0.2.1"), prefix: 24, scope: 0 }],
  entries: new Map(),
  foreign: new Map(),
  hostRouting: { routes: [], familiesWithRules: [] },
  paths: new Map<Ip, RoutePath>([[parseIp("192.0.2.2"), { linkIndex: 2 }]]),
  proven: new Set(),
};
const { entries: table } = designNode(desired, observed);

/** The kernel's table: the desired one without an entry, or with another in its place. */
function kernelWith(lost: TableEntry | undefined, instead?: TableEntry): EntryTable {
  const kernel = new Map(table);
  if (lost) kernel.delete(entryKey(lost));
  if (instead) kernel.set(entryKey(instead), instead);
  return kernel;
}

function entryOf(kind: TableEntry["kind"]): TableEntry {
  const found = table.values().find((entry) => {
    if (entry.kind !== kind) return false;
    return entry.kind !== "route" || entry.route.to === "10.1.2.0/26";
  });
  if (!found) throw new Error(`no ${kind} in the design`);
  return found;
}

describe("pathEntries()", () => {
  test("lists the route, the neighbour and the FDB entry of the tunnel, as desired and as Linux has them", () => {
    const { kind, link, entries } = pathEntries(container, table, table);
    expect({ kind, link }).toEqual({ kind: "vxlan", link: "heddle0" });
    expect(entries.map(({ kind }) => kind)).toEqual(["route", "neighbour", "fdb"]);
    for (const { desired: text, kernel } of entries) expect(kernel).toBe(text);
    expect(entries[2]?.desired).toBe("fdb 02:00:00:00:02:00 dev heddle0 dst 192.0.2.2 permanent");
  });

  test.each(["route", "neighbour", "fdb"] as const)("finds a lost %s, and only that", (kind) => {
    const { entries } = pathEntries(container, table, kernelWith(entryOf(kind)));
    expect(entries.filter(({ kernel }) => kernel === undefined).map((each) => each.kind)).toEqual([kind]);
  });

  test("finds an entry that another program changed", () => {
    const entry = entryOf("fdb");
    if (entry.kind !== "fdb") throw new Error("no FDB entry");
    const changed = { ...entry, entry: { ...entry.entry, destination: parseIp("192.0.2.66") } };
    const { entries } = pathEntries(container, table, kernelWith(entry, changed));
    expect(entries[2]?.kernel).toContain("dst 192.0.2.66");
    expect(entries[2]?.desired).toContain("dst 192.0.2.2");
  });

  test("has no path to an address that no node holds", () => {
    expect(pathEntries(parseIp("10.1.9.9"), table, table)).toEqual({ kind: "none", entries: [] });
  });
});
