/** The allow-lists of host/firewalls/known, on rules as the real nft and iptables print them. */
import { afterAll, beforeAll, beforeEach, describe, expect, test } from "vitest";
import { parseIp } from "../../base/addr/index.ts";
import { dropOf, type HostView, readFilters, readUnknownRules } from "../../host/index.ts";
import { ownTables } from "../fixtures/nft-tables.ts";
import { Engine, image } from "../lab/engine.ts";
import type { Host } from "../lab/host.ts";
import { Lab } from "../lab/lab.ts";
import { allKnown, unknownRulesOn, viewOf } from "../lab/unknown-rules.ts";

let lab: Lab;
let host: Host;

beforeAll(() => {
  lab = new Lab();
  host = lab.addHost("h1", 1);
});
afterAll(() => lab.dispose());
beforeEach(() => void nft("flush ruleset"));

const nft = (input: string) => host.run(["nft", "-f", "-"], { input: `${input}\n` });
const legacyTables = new URL("../../kernel/bpf/legacy-tables.ts", import.meta.url);
const options = { ownTables, tunnelPort: 4789, harmless: [] };

/** Loads rules that `; ` separates, and creates the chains that they name. */
function iptables(rules: string, table = "filter", program = "iptables-nft", on = host): void {
  const lines = rules.split("; ");
  const chains = new Set(
    lines.map((line) => line.split(" ")[0] ?? "").filter((name) => /[a-z_-]/.test(name)),
  );
  const body = [...[...chains].map((name) => `:${name} - [0:0]`), ...lines.map((line) => `-A ${line}`)];
  on.run([`${program}-restore`], { input: `*${table}\n${body.join("\n")}\nCOMMIT\n` });
}

const chainOn = (hook: string, rules: string, priority = 0) =>
  `chain ${hook}_base { type filter hook ${hook} priority ${priority}; ${rules}; }`;

async function reaches(): Promise<string> {
  const { rules, unread } = await unknownRulesOn(host);
  expect(unread).toEqual([]);
  return rules.map(({ reach }) => reach.kind).join() || "known";
}

/** A view of the host that records its commands, and lacks the programs that match. */
function watched(on: Host, missing?: RegExp): HostView & { commands: string[] } {
  const view = viewOf(on);
  const commands: string[] = [];
  const run: HostView["run"] = async (command) => {
    commands.push(command.join(" "));
    return missing?.test(command[0] ?? "") ? undefined : view.run(command);
  };
  return { ...view, run, commands };
}

test("an unknown rule has a name by which the operator calls it harmless", async () => {
  iptables("FORWARD -m length --length 100 -j DROP; FORWARD -m length --length 200 -j DROP");
  const { rules } = await unknownRulesOn(host);
  const expected = {
    name: expect.stringMatching(/^filter\/FORWARD\/[0-9a-f]{6}$/),
    what: "the match length in the chain FORWARD of the table ip filter",
    reach: { kind: "host" },
  };
  expect(rules).toEqual([expected, expected]);
  expect((await unknownRulesOn(host, [`${rules[0]?.name}`])).rules).toEqual([rules[1]]);
});

test("a name depends neither on the rule's place nor on its counters", async () => {
  const load = (before: string, used: number) =>
    nft(
      `flush ruleset\ntable inet t { ${chainOn("forward", `${before}; counter packets ${used} bytes ${used} quota over 9 mbytes used ${used} bytes drop`)}; }`,
    );
  load("counter", 0);
  const { rules } = await unknownRulesOn(host);
  load("counter; log", 77);
  expect(rules).toHaveLength(1);
  expect((await unknownRulesOn(host)).rules).toEqual(rules);
});

const limit = "-m limit --limit 3/min";
const established = "-m conntrack --ctstate RELATED,ESTABLISHED";

describe("iptables", () => {
  test.each([
    ["host", "FORWARD -m hashlimit --hashlimit-above 5/sec --hashlimit-name a -j DROP"],
    ["host", "FORWARD -p udp -m quota --quota 100 -j ACCEPT"],
    ["host", "FORWARD -m string --string -j --algo bm -j DROP"],
    ["host", 'FORWARD -m comment --comment "-j" -m length --length 9 -j DROP'],
    ["host", "FORWARD -j NFQUEUE --queue-num 0"],
    ["host", "FORWARD -m recent --set"],
    ["host", "FORWARD -m conntrack --ctexpire 5:9 -j DROP"],
    ["host", "FORWARD -p tcp --tcp-flags PSH PSH -j DROP"],
    ["host", `FORWARD ${limit} -j MARK --set-xmark 0x1/0xffffffff`],
    ["host", `FORWARD -j mine; mine ${limit} -j RETURN; mine -j DROP`],
    ["host", `FORWARD -j mine; FORWARD -j DROP; mine ${limit} -j ACCEPT`],
    ["host", `FORWARD -o docker0 ${established} -j ACCEPT; FORWARD ${limit} -j ACCEPT`],
    [
      "host",
      `FORWARD -j mine; mine -i eth0 -j RETURN; mine ${established} -j ACCEPT; FORWARD ${limit} -j ACCEPT`,
    ],
    ["host", `FORWARD -p tcp ! --syn ${limit} -j ACCEPT`],
    ["host", "FORWARD -m policy --dir in --pol ipsec -j ACCEPT"],
    ["host", "FORWARD -p udp -m recent --set -m udp --dport 53"],
    ["known", `FORWARD -f ${limit} -j DROP`],
    ["tunnel", `INPUT ${established} -j ACCEPT; INPUT ${limit} -j ACCEPT`],
    ["tunnel", "OUTPUT -p udp --sport 40000:50000 -j DROP"],
    ["known", "OUTPUT -p udp --sport 1024:65535 -j ACCEPT; INPUT -p udp --sport 53 -j ACCEPT"],
    ["known", `INPUT -p udp --dport 4789 -j ACCEPT; INPUT ${limit} -j ACCEPT`],
    ["known", `INPUT -p udp --dport 53 ${limit} -j ACCEPT; INPUT -p tcp -m recent --set`],
    ["known", `FORWARD ${limit} -j mine; mine ${limit} -j RETURN; mine ${limit} -j LOG`],
    ["known", `FORWARD -p icmp ${limit} -j ACCEPT`],
    ["known", `FORWARD -m conntrack --ctstate NEW -j mine; mine -j NFQUEUE`],
    ["known", `FORWARD -p tcp --syn ${limit} -j ACCEPT; FORWARD -p tcp --tcp-flags ALL NONE -j DROP`],
    ["known", `FORWARD -j mine; mine ${established} -j ACCEPT; FORWARD ${limit} -j ACCEPT`],
  ])("%s: %s", async (expected, rules) => {
    iptables(rules);
    expect(await reaches()).toBe(expected);
  });

  test.each([
    ["host", "raw", `PREROUTING ${established} -j ACCEPT; PREROUTING ${limit} -j DROP`],
    ["host", "raw", "PREROUTING -j CT --zone 1"],
    ["known", "raw", "PREROUTING -p udp -j CT --notrack"],
    ["host", "mangle", "POSTROUTING -j TEE --gateway 192.0.2.1"],
    ["known", "mangle", "FORWARD -p tcp --tcp-flags SYN,RST SYN -j TCPMSS --clamp-mss-to-pmtu"],
    ["host", "mangle", "POSTROUTING -p udp -j CHECKSUM --checksum-fill"],
    ["host", "mangle", "POSTROUTING -p udp ! --dport 68 -j CHECKSUM --checksum-fill"],
    ["host", "security", `FORWARD ${limit} -j DROP`],
    ["known", "nat", "PREROUTING -m statistic --mode random --probability 0.5 -j DNAT --to 192.0.2.1"],
  ])("%s in the table %s: %s", async (expected, table, rules) => {
    iptables(rules, table);
    expect(await reaches()).toBe(expected);
  });

  test("a line break in a comment hides nothing", async () => {
    host.run(["iptables-nft", "-A", "FORWARD", "-m", "comment", "--comment", "a\nCOMMIT\n", "-j", "NFQUEUE"]);
    expect(await reaches()).toBe("host");
  });

  test("a base chain that nft has added to the table counts", async () => {
    iptables(`FORWARD ${established} -j ACCEPT`);
    nft(`table ip filter { ${chainOn("forward", "meta length 9 drop")}; }`);
    expect((await unknownRulesOn(host)).rules).toMatchObject([
      { what: expect.stringContaining("meta length") },
    ]);
  });

  test.each([
    ["FORWARD -m comment --comment a", "udp length < 40 drop", "udp length"],
    ["FORWARD -m length --length 0:60 -j DROP", "ip saddr { 192.0.2.1, 192.0.2.9 } drop", "length"],
  ])("%s is judged behind the native rule %s, which iptables misprints", async (rule, native, match) => {
    iptables(rule);
    nft(`insert rule ip filter FORWARD ${native}`);
    expect((await unknownRulesOn(host)).rules).toMatchObject([
      { what: expect.stringContaining(`the match ${match} in`), name: expect.any(String) },
    ]);
  });

  test("the doctor also sees a match and a base chain that iptables-save omits", async () => {
    const ends = { from: parseIp("192.0.2.1"), to: parseIp("192.0.2.2"), inLink: "eth0" };
    const drops = async (port: number) =>
      (await readFilters(viewOf(host))).filters.flatMap(
        (filter) => dropOf(filter, { ...ends, hook: "forward", protocol: "tcp", port }) ?? [],
      );
    iptables(`FORWARD ${established} -j ACCEPT`);
    nft("add rule ip filter FORWARD tcp dport { 1, 2 } drop");
    nft(
      "add chain ip filter mine { type filter hook forward priority 5; }; add rule ip filter mine tcp dport 3 drop",
    );
    expect([await drops(2), await drops(3), await drops(4)]).toEqual([["FORWARD"], ["mine"], []]);
  });

  test("a native rule that iptables refuses hides only the options in its own chain, and those rules have no name", async () => {
    iptables(`FORWARD -o docker0 ${established} -j ACCEPT`);
    nft(
      "add chain ip filter ts; add rule ip filter ts ct state new accept; add rule ip filter FORWARD jump ts",
    );
    expect(await reaches()).toBe("known");
    nft("add rule ip filter FORWARD ct state new accept");
    expect((await unknownRulesOn(host)).rules).toEqual([
      {
        what: "the options of the match conntrack in the chain FORWARD of the table ip filter",
        reach: { kind: "host" },
      },
    ]);
  });

  test.each([
    ["moves", "FORWARD -j DOCKER-USER; DOCKER-USER -j RETURN; FORWARD $ -j ACCEPT"],
    [
      "is added",
      "FORWARD -j DOCKER-USER; FORWARD $ -j ACCEPT; FORWARD -j DOCKER-USER; DOCKER-USER -j RETURN",
    ],
  ])("a jump that %s between the listings of nft and iptables is known", async (_, later) => {
    const view = viewOf(host);
    iptables(`FORWARD ${established} -j ACCEPT; FORWARD -j DOCKER-USER; DOCKER-USER -j RETURN`);
    const run: HostView["run"] = (command) => {
      if (command[0] === "iptables-nft-save") iptables(later.replace("$", established));
      return view.run(command);
    };
    expect(await readUnknownRules({ ...view, run }, options)).toEqual(allKnown);
  });

  test("a missing program is named if a rule needs it", async () => {
    const view = watched(host, /tables/);
    iptables("FORWARD -s 192.0.2.1 -j DROP");
    expect(await readUnknownRules(view, options)).toEqual(allKnown);
    iptables(`FORWARD ${established} -j ACCEPT`);
    expect(await readUnknownRules(view, options)).toEqual({
      ...allKnown,
      unread: ["the table ip filter (iptables-nft-save is missing or failed)"],
    });
  });

  test("an empty legacy table needs no program", async () => {
    const other = lab.addHost("h3", 1);
    const read = async () => {
      const script = `console.log(JSON.stringify((await import("${legacyTables}")).emptyLegacyTables()))`;
      const emptyLegacyTables = JSON.parse(
        other.run([process.execPath, "--input-type=module", "-e", script]),
      );
      return readUnknownRules(watched(other, /tables/), { ...options, emptyLegacyTables });
    };
    for (const table of ["filter", "mangle", "raw"]) other.run(["iptables-legacy", "-t", table, "-S"]);
    other.run(["ip6tables-legacy", "-S"]);
    expect(await read()).toEqual(allKnown);
    iptables(`FORWARD ${limit} -j DROP`, "filter", "iptables-legacy", other);
    expect((await read()).unread).toEqual([
      "the table ip filter of iptables-legacy (iptables-legacy-save is missing or failed)",
    ]);
  });

  test("the legacy variant is read too", async () => {
    const other = lab.addHost("h2", 1);
    expect(await unknownRulesOn(other)).toEqual(allKnown);
    iptables(`POSTROUTING ${limit} -j DROP`, "mangle", "ip6tables-legacy", other);
    expect(await unknownRulesOn(other)).toMatchObject({
      rules: [
        { what: "the match limit in the chain POSTROUTING of the table ip6 mangle of iptables-legacy" },
      ],
    });
  });
});

describe("nftables", () => {
  const objects = `
    set plain { type ipv4_addr; flags dynamic; }
    set counted { type ipv4_addr; flags dynamic; counter; }
    set metered { type ipv4_addr; flags dynamic; limit rate 1/second; }
    set ports { type inet_service; }
    quota monthly { over 9 mbytes; }
    chain limited { limit rate over 9/second drop; }
    map links { type ifname : verdict; elements = { "eth0" : jump limited }; }
    map empty { type ifname : verdict; }
    map marks { type ipv4_addr : mark; }`;
  const limited = "jump limited";

  test.each([
    ...[
      "quota name monthly drop",
      "meter m { ip saddr limit rate 1/second } drop",
      "update @plain { ip saddr }",
      "ip saddr @metered drop",
      "iifname vmap @links",
      'iifname vmap { "a" : goto limited }',
      "ct count over 9 drop",
      "@th,64,8 71 drop",
      "ct bytes > 1000 drop",
      "ip ecn ce drop",
      "meta priority 1:1 drop",
      "ct zone set 1",
      "meta mark set numgen inc mod 2",
      "ip saddr . meta length { 192.0.2.1 . 9 } drop",
      "tcp dport set 9",
      "tcp flags psh drop",
      "tcp flags == ack accept",
      "tcp flags { syn, ack } drop",
      "ip frag-off 0x4000 drop",
      "numgen random mod 2 vmap { 0 : drop, 1 : accept }",
      "update @plain { ip saddr } iifname vmap @empty",
      `meta nfproto ipv4 accept; ${limited}`,
      `ip protocol { tcp, udp } accept; ${limited}`,
      `ct state != new ${limited}`,
      `meta l4proto != icmp ${limited}`,
      "iifname eth0 jump { meta length 9 drop; }",
      "ct state new add @plain { ip saddr limit rate over 1 mbytes/second }; ip daddr @plain drop",
      "ct state new jump { add @plain { ip saddr limit rate 1/second }; }; ip daddr @plain drop",
      "tcp flags & (psh|ack) > ack drop",
    ].map((rules) => ["host", "forward", rules]),
    ...[
      "limit rate 1/second log",
      "meta length > 9 counter",
      "ip saddr @plain drop",
      "ip saddr @counted drop",
      "iifname vmap @empty",
      "ct state new add @plain { ip saddr counter }; ip daddr @plain drop",
      "tcp flags & (fin|syn|rst|psh|ack|urg) < fin drop",
      `ct state new ${limited}`,
      `tcp flags syn ${limited}`,
      `icmp type echo-request ${limited}`,
      `ip protocol icmp ${limited}`,
      `ct state vmap { established : accept }; ${limited}`,
      "tcp flags & (fin|syn|rst|ack) != syn accept",
      "ip frag-off & 0x1fff != 0 drop",
      "udp dport 7020 notrack",
      'ip version 4 oifname "incusbr0" accept; ip6 version 6 iifname "incusbr0" accept',
      `meta l4proto { tcp, udp } accept; ${limited}`,
      "tcp flags syn tcp option maxseg size set rt mtu",
      "ip saddr . tcp dport { 192.0.2.1 . 5 } meta mark set meta mark | 4 ct mark set ip saddr map @marks",
      'fib saddr . mark . iif oif missing log prefix "@x" reject',
      "ct status dnat ct original ip daddr 192.0.2.0/24 ip dscp set cs1",
    ].map((rules) => ["known", "forward", rules]),
    ["tunnel", "input", `ct state established accept; ${limited}`],
    ["tunnel", "output", "udp sport @ports drop"],
    ["tunnel", "output", "udp sport 40000 drop"],
    ["known", "input", `udp dport { 53, 4789 } accept; ${limited}`],
    [
      "known",
      "input",
      `udp dport 53 ${limited}; tcp dport 22 ${limited}; iif lo ${limited}; udp sport 67 accept`,
    ],
    ["host", "prerouting", limited],
  ])("%s at %s: %s", async (expected, hook = "", rules = "") => {
    nft(`table inet t { ${objects}\n${chainOn(hook, rules)}; }`);
    expect(await reaches()).toBe(expected);
  });

  test.each([
    ["netdev", "egress devices = { eth0, lo }", ["eth0", "lo"]],
    ["inet", "ingress device eth0", ["eth0"]],
  ])("a chain of %s at %s concerns only its links", async (family, hook, names) => {
    nft(
      `table ${family} t { chain c { type filter hook ${hook} priority 0; limit rate over 9/second drop; }; }`,
    );
    expect((await unknownRulesOn(host)).rules).toMatchObject([{ reach: { kind: "links", names } }]);
  });

  test("an anonymous chain is called so, and its name does not depend on its counters", async () => {
    const read = async (count: number) => {
      const rule = `iifname eth0 jump { ct state invalid counter packets ${count} bytes ${count} drop; }`;
      nft(`flush ruleset\ntable inet t { ${chainOn("forward", rule)}; }`);
      return (await unknownRulesOn(host)).rules;
    };
    const rules = await read(0);
    expect(rules).toMatchObject([
      { what: expect.stringMatching(/^an anonymous chain in/), name: expect.any(String) },
    ]);
    expect(await read(7)).toEqual(rules);
  });

  test("an anonymous chain that nft cuts short has no name", async () => {
    nft(`table inet t { ${chainOn("forward", `jump { ${"meta length 9 drop; ".repeat(99)}}`)}; }`);
    expect((await unknownRulesOn(host)).rules.map(({ name }) => name)).toEqual([undefined]);
  });

  test("only listings that skip the elements of sets are used", async () => {
    nft(`table inet t { ${objects}\n${chainOn("forward", "ip saddr @plain meta length 9 drop")}; }`);
    const view = watched(host);
    expect((await readUnknownRules(view, options)).rules).toHaveLength(1);
    expect(view.commands).toEqual(["nft -j list chains", "nft -j -t list ruleset", "nft -t list ruleset"]);
  });

  test("a dormant table does not count, nor does the tunnel of a node without one", async () => {
    nft(`table inet t { flags dormant; ${chainOn("forward", "meta length 9 drop")}; }`);
    nft(`table inet u { ${chainOn("input", "meta length 9 drop")}; }`);
    expect(await readUnknownRules(viewOf(host), { ...options, tunnelPort: undefined })).toMatchObject(
      allKnown,
    );
  });

  test("only the rules of a foreign table filter bridges", async () => {
    nft(
      `table bridge heddle { ${chainOn("forward", "drop")}; }\ntable bridge t { ${chainOn("forward", "")}; }`,
    );
    expect(await unknownRulesOn(host)).toMatchObject(allKnown);
    nft("add rule bridge t forward_base accept");
    expect(await unknownRulesOn(host)).toMatchObject({ filtersBridges: true });
  });

  test("a table that cannot be listed is unread, unless it has gone", async () => {
    nft(`table inet t { ${chainOn("forward", "accept")}; }`);
    const view = viewOf(host);
    const failing = (before: string): HostView => ({
      ...view,
      run: async (command) => (command.includes("-t") ? void nft(before) : view.run(command)),
    });
    expect(await readUnknownRules(failing(""), options)).toMatchObject({ unread: ["the table inet t"] });
    expect(await readUnknownRules(failing("flush ruleset"), options)).toMatchObject(allKnown);
  });

  test("of a table with many chains, only those on the way are listed", async () => {
    const others = Array.from({ length: 600 }, (_, i) => `chain service${i} { numgen random mod 2 0 drop; }`);
    const base = chainOn("forward", "ip saddr @plain drop; ip saddr @metered drop; iifname vmap @links");
    nft(`table ip t { ${objects}\n${others.join("\n")}\n${base}; }`);
    const view = watched(host);
    expect((await readUnknownRules(view, options)).rules).toHaveLength(2);
    expect(view.commands.join()).not.toMatch(/-j -t list table|ruleset/);
    nft("add rule ip t service7 add @plain { ip saddr limit rate 1/second }");
    expect((await unknownRulesOn(host)).rules).toHaveLength(3);
  });
});

test("the rules of Debian's Docker are known", async () => {
  const engine = new Engine(lab.addHost("docker", 1));
  await engine.start();
  try {
    engine.loadImage();
    engine.docker("network", "create", "--internal", "inside");
    engine.docker("run", "-d", "--stop-timeout=0", "-p", "8080:80", image, "sleep", "600");
    expect(await unknownRulesOn(engine.host)).toMatchObject(allKnown);
  } finally {
    await engine.stop();
  }
});

/** Written after the documented defaults of programs that no lab runs in these modes. */
describe("default rules are known", () => {
  test.each([
    [
      "fail2ban",
      "INPUT -p tcp -m multiport --dports 22 -j f2b-sshd; INPUT -j f2b-all; f2b-sshd -j RETURN",
      "f2b-all -s 192.0.2.7/32 -j REJECT --reject-with icmp-port-unreachable; f2b-all -j RETURN",
    ],
    [
      "Tailscale",
      "INPUT -j ts-input; FORWARD -j ts-forward; ts-input -s 100.115.92.0/23 ! -i tailscale0 -j RETURN",
      "ts-input -s 100.64.0.0/10 ! -i tailscale0 -j DROP; ts-input -p udp --dport 41641 -j ACCEPT",
      "ts-forward -i tailscale0 -j MARK --set-xmark 0x40000/0xff0000",
      "ts-forward -m mark --mark 0x40000/0xff0000 -j ACCEPT",
      `OUTPUT ${established} -j CONNMARK --restore-mark --nfmask 0xff0000 --ctmask 0xff0000`,
    ],
    [
      "kube-proxy",
      "INPUT -j KUBE-FIREWALL; INPUT -m conntrack --ctstate NEW -j KUBE-SERVICES; FORWARD -j KUBE-FORWARD",
      "KUBE-FIREWALL ! -s 127.0.0.0/8 -d 127.0.0.0/8 -m conntrack ! --ctstate RELATED,ESTABLISHED,DNAT -j DROP",
      'KUBE-SERVICES -p udp -m comment --comment "a/b has no endpoints" -m addrtype --dst-type LOCAL -j REJECT',
      "KUBE-FORWARD -m conntrack --ctstate INVALID -j DROP; KUBE-FORWARD -m mark --mark 0x4000/0x4000 -j ACCEPT",
    ],
  ])("%s with iptables", async (_, ...rules) => {
    iptables(rules.join("; "));
    expect(await unknownRulesOn(host)).toMatchObject(allKnown);
  });

  test("libvirt with iptables and with nftables", async () => {
    iptables(
      "POSTROUTING -j LIBVIRT_PRT; LIBVIRT_PRT -o virbr0 -p udp --dport 68 -j CHECKSUM --checksum-fill",
      "mangle",
    );
    iptables(
      [
        "INPUT -j LIBVIRT_INP; OUTPUT -j LIBVIRT_OUT; FORWARD -j LIBVIRT_FWX; FORWARD -j LIBVIRT_FWI; FORWARD -j LIBVIRT_FWO",
        "LIBVIRT_INP -i virbr0 -p udp --dport 67 -j ACCEPT; LIBVIRT_OUT -o virbr0 -p udp --dport 68 -j ACCEPT",
        `LIBVIRT_FWI -d 192.168.122.0/24 -o virbr0 ${established} -j ACCEPT; LIBVIRT_FWI -o virbr0 -j REJECT`,
        "LIBVIRT_FWO -s 192.168.122.0/24 -i virbr0 -j ACCEPT; LIBVIRT_FWO -i virbr0 -j REJECT",
        "LIBVIRT_FWX -i virbr0 -o virbr0 -j ACCEPT",
      ].join("; "),
    );
    nft(`table ip libvirt_network {
      chain guest_cross { iif eth0 oif eth0 counter accept; }
      chain guest_input { oif eth0 ip daddr 192.168.122.0/24 ct state established,related counter accept; oif eth0 counter reject; }
      chain guest_output { ip saddr 192.168.122.0/24 iif eth0 counter accept; iif eth0 counter reject; }
      chain guest_nat { type nat hook postrouting priority 100; ip saddr 192.168.122.0/24 counter masquerade; }
      ${chainOn("forward", "counter jump guest_cross; counter jump guest_input; counter jump guest_output")}
    }`);
    expect(await unknownRulesOn(host)).toMatchObject(allKnown);
  });

  test("fail2ban and Tailscale with nftables", async () => {
    nft(`table inet f2b-table {
      set addr-set-sshd { type ipv4_addr; elements = { 192.0.2.7 }; }
      ${chainOn("input", "tcp dport { 22 } ip saddr @addr-set-sshd reject; meta l4proto { tcp, udp } ip saddr @addr-set-sshd reject", -1)}
    }
    table ip filter {
      chain ts-input { iifname != "tailscale0*" ip saddr 100.64.0.0/10 counter drop; udp dport 41641 counter accept; }
      chain ts-forward {
        iifname "tailscale0*" counter meta mark set meta mark & 0xff00ffff ^ 0x40000
        meta mark & 0xff0000 == 0x40000 counter accept
        oifname "tailscale0*" ct state established,related counter accept
      }
      chain INPUT { type filter hook input priority 0; counter jump ts-input; }
      chain FORWARD { type filter hook forward priority 0; counter jump ts-forward; }
    }`);
    expect(await unknownRulesOn(host)).toMatchObject(allKnown);
  });
});
