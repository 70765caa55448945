/** The firewall check on rules as iptables-save prints them. */
import { describe, expect, test } from "vitest";
import { parseCidr, parseIp } from "../../../base/addr/index.ts";
import { worded } from "../../../test/fixtures/worded.ts";
import { readIptables } from "../../firewalls/filter/iptables-rules.ts";
import { defaultUses, type HostUses } from "../uses.ts";
import { firewall } from "./firewall.ts";

const pool = parseCidr("10.72.0.0/16");
const running: HostUses = {
  ...defaultUses("/var/lib/heddle"),
  isRunning: true,
  pools: [{ network: "default", cidr: pool }],
};
const served = { publicTargets: [{ address: parseIp("198.51.100.7"), ip: parseIp("10.72.0.9"), port: 80 }] };
const onlyFabric = [
  ":FORWARD DROP [0:0]",
  "-A FORWARD -m state --state ESTABLISHED -j ACCEPT",
  "-A FORWARD -i h+ -j ACCEPT",
];

function findings(table: string, lines: readonly string[], uses: Partial<HostUses> = {}) {
  const filter = readIptables([`*${table}`, ...lines, "COMMIT"].join("\n"), 4, "iptables", table);
  const facts = { filters: filter ? [filter] : [], unread: [], uplink: "eth0" };
  return firewall.judge(facts, { ...running, ...uses }).map(worded);
}

function problems(...input: Parameters<typeof findings>): string[] {
  return findings(...input).map(({ summary, fix }) => `${summary} | ${fix}`);
}

test("packets without a tunnel need a rule only while a direct path is in use", () => {
  expect(problems("filter", onlyFabric)).toEqual([]);
  expect(problems("filter", onlyFabric, { directPools: [pool] })).toEqual([
    "iptables blocks traffic from other nodes | iptables -A FORWARD -i eth0 -o hd+ -s 10.72.0.0/16 -m comment --comment heddle -j ACCEPT",
  ]);
});

test.each([
  ["a policy", ["-A INPUT -s 203.0.113.9/32 -j DROP"], "-A INPUT", true],
  ["a final reject", ["-A INPUT -s 203.0.113.9/32 -j DROP", "-A INPUT -j REJECT"], "-I INPUT 3", true],
  [
    "a chain of its own",
    ["-A INPUT -j site", "-A site -s 203.0.113.9/32 -j DROP", "-A site -j DROP"],
    "-I site 2",
    true,
  ],
  [
    "a shared chain",
    ["-A INPUT -s 203.0.113.9/32 -j site", "-A INPUT -j site", "-A site -j DROP"],
    "-I INPUT 3",
    true,
  ],
  ["a rule for that port", ["-A INPUT -p udp --dport 4789 -j DROP"], "-I INPUT 2", false],
  ["a list of permitted sources", ["-A INPUT ! -s 203.0.113.0/24 -j DROP"], "-I INPUT 2", false],
])("the fix for %s overrules no other rule", (_, rules, place, isSafe) => {
  const [found] = findings("filter", [
    ":INPUT DROP [0:0]",
    ":site - [0:0]",
    "-A INPUT -i hd+ -j ACCEPT",
    ...rules,
  ]);
  expect(found?.fix).toBe(`iptables ${place} -p udp --dport 4789 -m comment --comment heddle -j ACCEPT`);
  expect([found?.safeFix !== undefined, found?.summary.includes("an exception to your rules")]).toEqual([
    isSafe,
    !isSafe,
  ]);
});

const vxlanFix = "-p udp --dport 4789 -m comment --comment heddle -j ACCEPT";
const blocklist = "-s 203.0.113.9/32 -j DROP";

test.each([
  ["a list", [`-A INPUT ${blocklist}`], "-A INPUT"],
  ["a set", ["-A INPUT -m set --match-set blocked src -j DROP", "-A INPUT -j REJECT"], "-I INPUT 5"],
  ["a list in a chain", ["-A INPUT -j site", `-A site ${blocklist}`, "-A site -j DROP"], "-I site 2"],
  [
    "a list in a shared chain",
    ["-A INPUT -j site", "-A FORWARD -i eth9 -j site", `-A site ${blocklist}`, "-A site -j DROP"],
  ],
  ["a list for another port", [`-A INPUT -p tcp --dport 22 ${blocklist}`]],
  ["a rule for invalid packets", ["-A INPUT -m state --state INVALID -j DROP", "-A INPUT -j REJECT"]],
  ["the rule to which it is an exception", ["-A INPUT ! -s 203.0.113.0/24 -j DROP"]],
])("a fix that precedes %s is moved only if that closes something", (_, rules, place?: string) => {
  const front = ["-A INPUT -i hd+ -j ACCEPT", "-A INPUT -s 203.0.113.8/32 -j DROP", `-A INPUT ${vxlanFix}`];
  const found = findings("filter", [
    ":INPUT DROP [0:0]",
    ":FORWARD ACCEPT [0:0]",
    ":site - [0:0]",
    ...front,
    ...rules,
  ]);
  expect(found.map(({ fix, safeFix }) => safeFix ?? fix)).toEqual(
    place ? [`iptables ${place} ${vxlanFix} && iptables -D INPUT ${vxlanFix}`] : [],
  );
});

test("copies of a fix move as one rule, and never behind the final reject", () => {
  const copies = ["-A INPUT -i hd+ -j ACCEPT", `-A INPUT ${vxlanFix}`, `-A INPUT ${vxlanFix}`];
  const judged = (...rules: string[]) =>
    findings("filter", [":INPUT ACCEPT [0:0]", ...copies, ...rules, "-A INPUT -j REJECT"]).map(
      ({ fix }) => fix,
    );
  expect(judged()).toEqual([]);
  const removal = `iptables -D INPUT ${vxlanFix}`;
  expect(judged(`-A INPUT -i eth0 ${blocklist}`)).toEqual([
    `iptables -I INPUT 5 ${vxlanFix} && ${removal} && ${removal}`,
  ]);
});

const first = parseIp("192.0.2.11");
const second = parseIp("192.0.2.12");
const both = { peers: [first, second] };
const port = "-p udp --dport 4789 -j ACCEPT";
const set = "-m set --match-set nodes src";

test.each([
  ["the second of two nodes", `-s ${second}/32 -j ACCEPT`, both, "no problem"],
  ["a set", `${set} ${port}`, both, "no problem"],
  ["the range of future nodes", `-s 203.0.113.0/24 ${port}`, {}, "no problem"],
  [
    "nobody, after the revocation of the only node",
    "-i lo -j ACCEPT",
    { revokedPeers: [first] },
    "no problem",
  ],
  [
    "nobody, beside a revoked node",
    "-i lo -j ACCEPT",
    { peers: [first], revokedPeers: [second] },
    `the revoked node at ${second}`,
  ],
  ["a range without the nodes", `-s 203.0.113.0/24 ${port}`, both, "not only those of your list"],
  ["a set that may reach all ports", `${set} -j ACCEPT`, both, "not only those of your list"],
  ["a machine that may reach all ports", "-s 203.0.113.9/32 -j ACCEPT", both, "--fix opens it"],
])("the port of VXLAN admits %s", (_, rule, uses, outcome) => {
  const [found] = findings(
    "filter",
    [":INPUT DROP [0:0]", "-A INPUT -i hd+ -j ACCEPT", `-A INPUT ${rule}`],
    uses,
  );
  expect(found?.safeFix ? "--fix opens it" : (found?.summary ?? "no problem")).toContain(outcome);
});

test("a list of permitted clients in DOCKER-USER gets an exception only for replies, also beside ufw", () => {
  const chains = [":FORWARD ACCEPT [0:0]", ":DOCKER-USER - [0:0]", ":ufw-user-forward - [0:0]"];
  const rules = ["-A FORWARD -j DOCKER-USER", "-A DOCKER-USER ! -s 10.9.0.0/24 -i eth0 -j DROP"];
  expect(findings("filter", [...chains, ...rules]).map(({ fix }) => fix)).toEqual([
    "iptables -I DOCKER-USER 1 -o hd+ -m conntrack --ctstate RELATED,ESTABLISHED -m comment --comment heddle -j ACCEPT",
  ]);
});

test("the ports of etcd need rules only on a server that runs it", () => {
  const closed = [":INPUT ACCEPT [0:0]", "-A INPUT -p tcp --dport 8503:8510 -j DROP"];
  expect(problems("filter", closed)).toEqual([]);
  expect(problems("filter", closed, { runsEtcd: true }).join()).toMatch(
    /blocks etcd of the servers .*--dport 8504 .*--dport 8505 /s,
  );
});

test("a public address is named if no outside client can reach it", () => {
  expect(problems("filter", onlyFabric, served).join()).toMatch(
    /public address 198\.51\.100\.7 .*--ctorigdst 198/,
  );
});

test.each(["-s 203.0.113.0/24", "-m set --match-set office src", "-m conntrack --ctstate DNAT", "-p udp"])(
  "a public address that is open for `%s` is not named",
  (match) => expect(problems("filter", [...onlyFabric, `-A FORWARD ${match} -j ACCEPT`], served)).toEqual([]),
);

test("Docker's bridges need a rule for DNS while their containers ask Heddle", () => {
  const closed = [":INPUT ACCEPT [0:0]", "-A INPUT -i hd+ -j ACCEPT", "-A INPUT -p udp --dport 53 -j DROP"];
  const dnsLinks = [{ link: "br-0123456789ab", subnet: parseCidr("172.18.0.0/16") }];
  expect(problems("filter", closed)).toEqual([]);
  expect(problems("filter", closed, { dnsLinks }).join()).toMatch(
    /Docker's bridges; .* \| iptables -I INPUT 2 -i br-\+ -d 169\.254\.1\.1 -p udp/,
  );
  expect(
    problems("filter", ["-A INPUT -i br-+ -p udp --dport 53 -j ACCEPT", ...closed], { dnsLinks }),
  ).toEqual([]);
});

test("the host's network needs rules for DNS while its containers ask Heddle, and --fix may add them", () => {
  const closed = [":OUTPUT ACCEPT [0:0]", "-A OUTPUT -d 169.254.0.0/16 -j REJECT"];
  const engineDns = { further: [], ofZones: [] };
  expect(problems("filter", closed)).toEqual([]);
  const [found, ...more] = findings("filter", closed, { engineDns });
  expect(more).toEqual([]);
  const rules = found?.safeFix?.commands.map((words) => `-A OUTPUT ${words.slice(4).join(" ")}`) ?? [];
  expect(rules).toEqual(Array(4).fill(expect.stringContaining("-o lo -d 169.254.1.1 ")));
  // iptables-save prints the length of the prefix.
  const saved = rules.map((rule) => rule.replace("169.254.1.1", "169.254.1.1/32"));
  expect(problems("filter", [...saved, ...closed], { engineDns })).toEqual([]);
});

test("an output filter that lets replies pass is no problem", () => {
  const closed = [":OUTPUT DROP [0:0]"];
  expect(problems("filter", closed).join()).toMatch(/blocks DNS of containers \| iptables -A OUTPUT -o hd\+/);
  expect(problems("filter", [...closed, "-A OUTPUT -m state --state ESTABLISHED -j ACCEPT"])).toEqual([]);
});

test("a notrack rule is named if it applies to containers, and not if it applies to the tunnel or to DNS", () => {
  const raw = (match: string) =>
    problems("raw", [":PREROUTING ACCEPT [0:0]", `-A PREROUTING ${match} -j NOTRACK`]);
  expect(raw("-i hd+").join()).toMatch(
    /^a notrack rule .* \| iptables -t raw -D PREROUTING -i hd\+ -j NOTRACK$/,
  );
  expect([...raw("-p udp --dport 4789"), ...raw("-p udp --dport 53")]).toEqual([]);
});

test("Docker's policy is no problem while the agent has not joined a fabric", () => {
  const docker = [":FORWARD DROP [0:0]", ":DOCKER-USER - [0:0]"];
  expect(problems("filter", docker, { pools: [] })).toEqual([]);
  expect(problems("filter", docker).join()).toContain("iptables blocks traffic between containers");
});

describe("the port of a server that listens on both families", () => {
  const addresses = ["10.0.0.5", "2001:db8:7::5"].map(parseIp);
  const server = { controlPort: 8502, isControlDualStack: true, underlay: addresses.slice(0, 1) };
  const open = "-A INPUT -p tcp -m tcp --dport 8502 -j ACCEPT";
  const fixes = (rule4: string, rule6: string, uses: Partial<HostUses> = server, own = addresses) => {
    const filters = ([4, 6] as const).flatMap((family) => {
      const rules = ["-A INPUT -i hd+ -j ACCEPT", "-A INPUT -p udp -j ACCEPT", family === 4 ? rule4 : rule6];
      const text = ["*filter", ":INPUT DROP [0:0]", ...rules, "COMMIT"].join("\n");
      return readIptables(text, family, "iptables", "filter") ?? [];
    });
    const facts = { filters, unread: [], uplink: "eth0", addresses: own };
    return firewall
      .judge(facts, { ...running, ...uses })
      .map(worded)
      .map(({ fix }) => fix);
  };

  test("is checked in each of them", () => {
    expect(fixes(open, "")).toEqual([expect.stringMatching(/^ip6tables -A INPUT -p tcp --dport 8502 /)]);
    expect(fixes("", "")).toEqual([expect.stringMatching(/^iptables .* && ip6tables /)]);
    expect(fixes(open, open)).toEqual([]);
  });

  test("may stay closed in a family that the server or its host lacks", () => {
    expect(fixes(open, "", { ...server, isControlDualStack: false })).toEqual([]);
    expect(fixes(open, "", server, addresses.slice(0, 1))).toEqual([]);
  });

  test.each(["10.0.0.0/24", "198.51.100.7/32"])("stays closed for IPv6 if IPv4 admits only %s", (range) => {
    expect(fixes(open.replace("-p", `-s ${range} -p`), "")).toEqual([]);
  });
});
