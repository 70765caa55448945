import { expect, test } from "vitest";
import { readIptables } from "./iptables-rules.ts";
import { readNft } from "./nft-rules.ts";
import { rateLimitsIn } from "./rate-limits.ts";

function iptables(rules: string): readonly string[] {
  const lines = rules.split("; ").map((rule) => `-A ${rule}\n`);
  const text = `*filter\n:INPUT DROP [0:0]\n:FORWARD DROP [0:0]\n:mine - [0:0]\n${lines.join("")}COMMIT\n`;
  return rateLimitsIn([readIptables(text, 4, "iptables") ?? []].flat());
}

const limit = "-m limit --limit 3/min";
const established = "-m conntrack --ctstate RELATED,ESTABLISHED";

test("a limit is named by its chain and table", () => {
  expect(iptables(`FORWARD -j mine; mine ${limit} -j ACCEPT`)).toEqual([
    "the chain mine of the table ip filter",
  ]);
});

test.each([
  "FORWARD -m hashlimit --hashlimit-above 5/sec --hashlimit-name a -j DROP",
  "FORWARD -p udp -m quota --quota 100 -j ACCEPT",
  'FORWARD -p tcp -m string --string "example.org" --algo bm -j DROP',
  "FORWARD -j NFQUEUE --queue-num 0",
  `FORWARD ${limit} -j DSCP --set-dscp 0x08`,
  `FORWARD ${limit} -j MARK --set-xmark 0x1/0xffffffff`,
  `FORWARD -j mine; mine ${limit} -j RETURN; mine -j DROP`,
  `FORWARD -o docker0 ${established} -j ACCEPT; FORWARD ${limit} -j ACCEPT`,
  `FORWARD -j mine; mine -i eth0 -j RETURN; mine ${established} -j ACCEPT; FORWARD ${limit} -j ACCEPT`,
  `FORWARD -p tcp ! --tcp-flags FIN,SYN,RST,ACK SYN ${limit} -j ACCEPT`,
])("iptables limits flows with %s", (rules) => {
  expect(iptables(rules)).toHaveLength(1);
});

test.each([
  `INPUT ${limit} -j ACCEPT`,
  `FORWARD ${limit} -j LOG`,
  `FORWARD ${limit} -j mine; mine ${limit} -j RETURN; mine ${limit} -j LOG`,
  `FORWARD -p icmp ${limit} -j ACCEPT`,
  `FORWARD -m conntrack --ctstate NEW -j mine; mine ${limit} -j ACCEPT`,
  `FORWARD -p tcp --tcp-flags FIN,SYN,RST,ACK SYN ${limit} -j ACCEPT`,
  `FORWARD -j mine; mine ${established} -j ACCEPT; FORWARD ${limit} -j ACCEPT`,
  "FORWARD -m conntrack --ctstate NEW -j NFQUEUE --queue-num 0",
  "FORWARD -m connlimit --connlimit-above 9 -j DROP",
])("iptables limits no flow with %s", (rules) => {
  expect(iptables(rules)).toEqual([]);
});

const rate = { limit: { rate: 10, per: "second", inv: true } };
const drop = { drop: null };
const limited = [rate, drop];
const match = (left: object, right: unknown, op = "==") => ({ match: { op, left, right } });
const field = (protocol: string, name: string) => ({ payload: { protocol, field: name } });
const state = { ct: { key: "state" } };
const map = (key: object, element: string, verdict: object) => ({
  vmap: { key, data: { set: [[element, verdict]] } },
});

test.each<[string, boolean, ...(readonly object[])[]]>([
  ["a limit", true, limited],
  ["a named quota", true, [{ quota: "monthly" }, drop]],
  ["a meter", true, [{ meter: { name: "m", stmt: rate } }, drop]],
  ["the update of a set", true, [{ set: { op: "update", set: "@plain", stmt: [rate] } }, drop]],
  ["a set with a limit", true, [{ set: { op: "update", set: "@metered" } }, drop]],
  ["a chain behind a map", true, [map({ meta: { key: "iifname" } }, "eth0", { jump: { target: "mine" } })]],
  ["a limit of UDP", true, [match(field("ip", "protocol"), "udp"), ...limited]],
  ["a queue", true, [{ queue: { num: 0 } }]],
  ["a match on the payload", true, [match({ payload: { base: "ih", offset: 0, len: 8 } }, 71), drop]],
  ["a match on a flow's bytes", true, [match({ ct: { key: "bytes" } }, 1000, ">"), drop]],
  ["a throttled log", false, [rate, { log: null }]],
  ["a limit of new connections", false, [match(state, "new", "in"), ...limited]],
  ["a limit of SYN", false, [match(field("tcp", "flags"), "syn", "in"), ...limited]],
  ["a limit of pings", false, [match(field("icmp", "type"), "echo-request"), ...limited]],
  ["a limit of ICMP", false, [match(field("ip", "protocol"), "icmp"), ...limited]],
  ["a limit behind a map of states", false, [map(state, "established", { accept: null })], limited],
])("in nftables, %s limits flows: %s", (_, limits, ...rules) => {
  const objects = [
    { chain: { name: "base", type: "filter", hook: "postrouting" } },
    { chain: { name: "mine" } },
    { set: { name: "metered", stmt: [rate] } },
    { rule: { chain: "mine", expr: limited } },
    ...rules.map((expr) => ({ rule: { chain: "base", expr } })),
  ];
  expect(rateLimitsIn([readNft("inet", "own", objects)])).toHaveLength(Number(limits));
});
