import { expect, test } from "vitest";
import { parseIp } from "../../base/addr/index.ts";
import { readNft } from "../../host/firewalls/filter/nft-rules.ts";
import type { SideFacts } from "./facts.ts";
import { type FilteredSide, filteredPackets, findDrops } from "./firewalls.ts";

const web = parseIp("10.1.1.2");
const db = parseIp("10.1.2.7");
const facts: FilteredSide = {
  side: "receiver",
  own: { kind: "container", address: db, node: "n2", container: "db" },
  other: { kind: "container", address: web, node: "n1" },
  path: { kind: "vxlan", link: "heddle0", chosen: { link: "heddle0" }, mtu: 1450, entries: [] },
  port: 5432,
  link: { hostIfname: "hd0123456789ab" },
};
const chain = { family: "inet", table: "office", name: "guard", type: "filter", hook: "forward", prio: 0 };
const match = (field: string, right: unknown, protocol = "tcp") => ({
  match: { op: "==", left: { payload: { protocol, field } }, right },
});
const filterOf = (...expr: readonly unknown[]) =>
  readNft("inet", "office", [
    { chain: { ...chain, policy: "accept" } },
    { rule: { family: "inet", table: "office", chain: "guard", expr } },
  ]);

test("finds the chain that drops the connection, with a command that accepts it", () => {
  const filter = filterOf(match("dport", 5432), { drop: null });
  expect(findDrops([filter], filteredPackets(facts))).toEqual([
    {
      table: "inet office",
      chain: "guard",
      command: "nft insert rule inet office guard ip saddr 10.1.1.2 ip daddr 10.1.2.7 tcp dport 5432 accept",
    },
  ]);
});

test("ignores rules for other ports, and a port's rule for a ping", () => {
  expect(findDrops([filterOf(match("dport", 80), { drop: null })], filteredPackets(facts))).toEqual([]);
  const ping = filteredPackets({ ...facts, port: undefined });
  expect(findDrops([filterOf(match("dport", 5432), { drop: null })], ping)).toEqual([]);
  expect(findDrops([filterOf(match("daddr", db, "ip"), { drop: null })], ping)).toHaveLength(1);
});

test.each<[string, SideFacts["side"], object]>([
  ["the sender", "sender", { from: db, to: web, inLink: "hd0123456789ab", outLink: "heddle0" }],
  ["the receiver", "receiver", { from: web, to: db, inLink: "heddle0", outLink: "hd0123456789ab" }],
])("knows the direction of the packets on the node of %s", (_, side, passing) => {
  expect(filteredPackets({ ...facts, side })).toEqual([{ ...passing, port: 5432 }]);
});

test("a node's own packets pass no forward chain", () => {
  const node = { ...facts, own: { kind: "node", address: db, node: "n2" }, link: undefined } as const;
  expect(filteredPackets({ ...node, side: "sender" })).toEqual([]);
  expect(filteredPackets(node)).toEqual([{ from: web, to: db, inLink: "heddle0", port: 5432 }]);
});
