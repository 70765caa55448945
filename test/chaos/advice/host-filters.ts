/** Outages by a firewall, a routing rule or a lossy link of a host, which only the containers' own way shows. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect } from "vitest";
import type { FabricProblem, ProcessStatus } from "../../../api/index.ts";
import type { Examination, HostUses } from "../../../host/index.ts";
import { waitFor } from "../../lab/command.ts";
import { connects } from "../status/probes.ts";
import { type AdviceLab, memberPort } from "./advice-lab.ts";
import type { AdviceOutage } from "./outages.ts";

export const publicAddress = "10.77.1.200";
const blamesPath = /UDP 4789|packets are lost between|use the backend vxlan/;
const base = (hook: string, priority = 0) => `type filter hook ${hook} priority ${priority}`;

async function doctorAgrees(lab: AdviceLab, { summary, fix }: FabricProblem): Promise<void> {
  const { status, stdout } = await lab.shell(lab.h2, "heddle doctor --json");
  const [obstacle] = (JSON.parse(stdout) as Examination).obstacles;
  expect([status, obstacle?.cure]).toEqual([1, fix]);
  expect(summary).toContain(obstacle?.summary);
}

/** An outage by one chain of an nftables table on h2. */
function chain(title: string, rules: string, cause: RegExp, more: Partial<AdviceOutage> = {}): AdviceOutage {
  return {
    title,
    inject: ({ h2 }) => h2.run(["nft", `table inet site { chain guard { ${rules}; }; }`]),
    cause,
    wrongCause: blamesPath,
    cleanUp: ({ h2 }) => h2.tryRun(["nft", "delete table inet site"]),
    ...more,
  };
}

/** Waits for the paths of all pools, because each further one changes the fix. */
function usesDirectPath(lab: AdviceLab): Promise<unknown> {
  return waitFor("the direct paths", async () => {
    const { body } = await lab.cluster.http(lab.h2, "GET", "/v1/heddle/status");
    const row = (JSON.parse(body) as ProcessStatus).components.find(({ name }) => name === "host");
    const uses = row?.details?.["uses"] as HostUses | undefined;
    return (uses && uses.directPools?.length === uses.pools.length) || undefined;
  });
}

/** The containers of h1 admit only containers, so they refuse a packet with the address of h2. */
const behindPolicy = {
  async prepare(lab: AdviceLab) {
    const file = join(lab.h1.dataDir, "policy.json");
    const spec = { podSelector: {}, ingress: [{ from: [{ podSelector: {} }] }] };
    const head = { apiVersion: "networking.k8s.io/v1", kind: "NetworkPolicy" };
    writeFileSync(file, JSON.stringify({ ...head, metadata: { name: "members", namespace: "demo" }, spec }));
    lab.cluster.fabric.ask(lab.h1, "policy", "apply", "--wait", file);
    await usesDirectPath(lab);
  },
  meanwhile: doctorAgrees,
};

/** Removes the policy of `behindPolicy`, and runs the line on h2. */
function withoutPolicy(line: string): (lab: AdviceLab) => void {
  return ({ h1, h2 }) => {
    h2.tryRun(["sh", "-c", line]);
    h1.tryRun(h1.heddle("policy", "rm", "demo/members"));
  };
}

export const hostNat: readonly AdviceOutage[] = [
  chain(
    "a chain masquerades all packets on the uplink, and the other node is on a direct path",
    "type nat hook postrouting priority 90; oifname eth0 masquerade",
    /^host on node h2: the masquerade rule in chain guard of table inet site \(handle \d+\) changes the source/,
    { ...behindPolicy, cleanUp: withoutPolicy("nft delete table inet site") },
  ),
  {
    title: "iptables gives all packets on the uplink the node's address, after the rules of kube-proxy",
    ...behindPolicy,
    inject({ h2 }) {
      const rules = [
        "-N KUBE-POSTROUTING",
        "-A KUBE-POSTROUTING -m mark ! --mark 0x4000/0x4000 -j RETURN",
        "-A KUBE-POSTROUTING -j MASQUERADE",
        "-A POSTROUTING -j KUBE-POSTROUTING",
        `-A POSTROUTING -o eth0 -j SNAT --to-source ${h2.address}`,
      ];
      h2.run(["sh", "-ec", rules.map((rule) => `iptables -t nat ${rule}`).join("; ")]);
    },
    cause: /^host on node h2: the SNAT rule in chain POSTROUTING of table ip nat \(number 2 in iptables\)/,
    wrongCause: /KUBE/,
    cleanUp: withoutPolicy("nft delete table ip nat"),
  },
  {
    title: "iptables sends all DNS queries to another host",
    inject: ({ h2 }) =>
      h2.run(
        "iptables -t nat -A PREROUTING -p udp --dport 53 -j DNAT --to-destination 10.77.1.250".split(" "),
      ),
    cause: /^host on node h2: the DNAT rule in chain PREROUTING of table ip nat .* takes the DNS queries/,
    wrongCause: /a rule that drops/,
    meanwhile: doctorAgrees,
    cleanUp: ({ h2 }) => h2.tryRun(["nft", "delete table ip nat"]),
  },
  chain(
    "a chain redirects all DNS queries to a port of the host",
    "type nat hook prerouting priority -110; udp dport 53 redirect to :5353",
    /^host on node h2: the redirect rule in chain guard of table inet site .* takes the DNS queries/,
    { wrongCause: /a rule that drops/ },
  ),
];

export const hostFilters: readonly AdviceOutage[] = [
  chain(
    "a forward chain drops by default, and the other node is on a direct path",
    `${base("forward")}; policy drop; ct state established,related accept`,
    /^host on node h2: nftables blocks .*traffic from other nodes/,
    { prepare: usesDirectPath, meanwhile: doctorAgrees },
  ),
  chain(
    "a forward chain admits only the fabric, and a public address is dead",
    `${base("forward")}; policy drop; ct state established,related accept; iifname "h*" accept; ip saddr 10.0.0.0/8 ip saddr != 10.77.0.0/16 accept; meta nfproto ipv6 accept`,
    /^host on node h2: nftables blocks outside clients of public address 10\.77\.1\.200$/,
    {
      prepare: ({ cluster, h2, members }) =>
        cluster.registered(h2, {
          Name: "shop",
          Address: members[1].ipv4,
          Port: memberPort,
          Meta: { "heddle-virtual-advertise": "true" },
        }),
      works: ({ cluster }) => connects(cluster.lab.router.netns, publicAddress, memberPort),
    },
  ),
  chain(
    "a filter of reserved addresses drops the service addresses",
    `${base("prerouting", -300)}; ip daddr 240.0.0.0/4 drop`,
    /^host on node h2: nftables blocks service addresses \(240\./,
    {
      prepare: ({ cluster, h1, members }) =>
        cluster.registered(h1, {
          Name: "cart",
          Address: members[0].ipv4,
          Port: memberPort,
          Meta: { "heddle-virtual": "true" },
        }),
      async works({ members: [, { container }] }) {
        const { stdout } = await container.runAsync(["dig", "+short", "@169.254.1.1", "cart.virtual.consul"]);
        return /^240\./.test(stdout) && connects(container.netns, stdout.trim(), memberPort);
      },
    },
  ),
  {
    title: "iptables-legacy drops forwarded packets",
    inject: ({ h2 }) => h2.run(["iptables-legacy", "-P", "FORWARD", "DROP"]),
    cause: /^host on node h2: iptables blocks traffic between containers/,
    wrongCause: blamesPath,
    cleanUp: ({ h2 }) => h2.run(["sh", "-ec", "iptables-legacy -P FORWARD ACCEPT; iptables-legacy -F"]),
  },
  chain(
    "a chain drops the containers' packets before routing",
    `${base("prerouting")}; iifname "hd*" drop`,
    /^host on node h2: nftables blocks traffic between containers/,
  ),
  chain(
    "a chain drops the host's packets to containers",
    `${base("output")}; oifname "hd*" drop`,
    /^host on node h2: nftables blocks DNS of containers; the fix makes an exception to your rules in chain guard$/,
  ),
  chain(
    "a rule that the firewall check cannot read drops connections from the other node",
    `${base("forward")}; iifname != "hd*" ct state new meta length > 1 drop`,
    /^host on node h2: probes show that this host loses connections from other nodes \(\w+\);/,
    {
      byHand: {
        says: /look for a rule that drops packets/,
        act: ({ h2 }) => h2.run(["nft", "flush chain inet site guard"]),
      },
    },
  ),
];

export const hostRouting: readonly AdviceOutage[] = [
  {
    title: "the rule of a VPN takes the containers' addresses",
    inject({ h2 }) {
      const commands = [
        "link add vpn0 type veth peer name vpn1",
        "link set vpn0 up",
        "route add 10.0.0.0/8 dev vpn0 table 52",
        "route add throw 10.77.0.0/16 table 52",
        "rule add priority 5270 lookup 52",
      ];
      for (const command of commands) h2.run(["ip", ...command.split(" ")]);
    },
    cause: /^host on node h2: .*the ip rule with priority 5270 sends packets for containers to table 52/,
    wrongCause: blamesPath,
    meanwhile: doctorAgrees,
    cleanUp: ({ h2 }) =>
      h2.tryRun(["sh", "-c", "ip rule del priority 5270; ip rule del priority 5269; ip link del vpn0"]),
  },
  {
    title: "an IPsec policy without a tunnel takes the containers' addresses",
    inject({ h2, members }) {
      const template = `tmpl src ${h2.address} dst 10.77.1.250 proto esp mode tunnel`;
      h2.run(`ip xfrm policy add src 0.0.0.0/0 dst ${members[0].ipv4}/16 dir out ${template}`.split(" "));
    },
    cause: /^host on node h2: the IPsec policy "src 0\.0\.0\.0\/0 dst \S+" takes packets for containers/,
    wrongCause: blamesPath,
    cleanUp: ({ h2 }) => h2.run(["ip", "xfrm", "policy", "flush"]),
  },
  chain(
    "a rule exempts all packets from conntrack",
    `${base("prerouting", -300)}; notrack`,
    /^host on node h2: a notrack rule in table inet site/,
    {
      // The router has no route to containers, so it answers only masqueraded packets.
      works: ({ members }) => connects(members[1].container.netns, "10.77.1.1", 53),
      async meanwhile(lab) {
        await waitFor("h1 to find its path silent", async () =>
          (await lab.cluster.http(lab.h1, "GET", "/v1/heddle/status")).body.includes(
            "path to node h2 is silent",
          ),
        );
        expect((await lab.status()).problems.map(({ subject }) => subject)).toEqual(["host"]);
      },
    },
  ),
  {
    title: "half of a node's packets are lost, except to the server",
    inject: ({ h2 }) =>
      h2.run([
        "nft",
        `table inet site { chain guard { ${base("postrouting", 200)}; oifname eth0 tcp dport 8502 accept; oifname eth0 numgen random mod 2 0 drop; }; }`,
      ]),
    cause: /^packets are lost between h1 and h2; .* loses about [3-7]0% of its packets/,
    byHand: {
      says: /check the links, queues and rate limits/,
      act: ({ h2 }) => h2.run(["nft", "delete table inet site"]),
    },
  },
];
