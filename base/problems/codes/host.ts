/** The findings of the checks of `heddle doctor`, which an agent repeats for its row `host`. */

import { shellLine, shellWord, shownName } from "../../text/index.ts";
import type { Advice, ProblemDeclarations } from "../declaration.ts";
import { byKind, type Counted, type Flags, type Listed, type Maybe, type Named } from "../wording.ts";

/** The status of the fabric cuts a much longer line after `network rm`. */
const lineCharsMax = 1000;

type Overlap = Named<"pool" | "network" | "use"> &
  Counted<"more"> &
  Maybe<"bridge"> &
  Listed<"free"> &
  Commands;

type Commands = { readonly commands: readonly (readonly string[])[] };

const listed = (texts: readonly string[]) => [...new Set(texts)].join(", ");

const purposes = {
  veth: "links of containers",
  vxlan: "traffic to containers of other nodes",
  nft_reject_inet: "answers to the path probes of other nodes",
};

type NatRule = Named<"action" | "table" | "by" | "dns"> &
  Maybe<"chain"> & { readonly position: string | number };

type Listener = Named<"address"> & Counted<"port"> & Maybe<"program"> & { readonly pid?: number };

const who = ({ program, pid }: Listener) =>
  program === undefined ? "another program" : `${shownName(program)} (process ${pid})`;
const kill = ({ pid }: Listener) => `kill ${pid ?? "PROCESS"}`;

export const hostProblems = {
  /** The program `nft` is missing or too old. */
  "host-nft": ({ version, needed, osRelease }: Maybe<"version"> & Named<"needed" | "osRelease">) => ({
    summary:
      version === undefined
        ? "the program nft is missing, and Heddle needs it to load its packet filter"
        : `nft ${version} is too old for Heddle's packet filter, which needs ${needed}`,
    fix: installCommand(osRelease, { debian: "nftables", redhat: "nftables" }),
  }),
  /** The kernel lacks a module. */
  "host-kernel": (facts: Named<"release" | "osRelease"> & { module: keyof typeof purposes }) => ({
    summary: `the kernel ${facts.release} has no driver ${facts.module}, needed for ${purposes[facts.module]}`,
    fix: installCommand(facts.osRelease, {
      debian: `linux-modules-extra-${facts.release}`,
      redhat: "kernel-modules-core",
    }),
  }),
  /** The disk of the data directory is nearly full. */
  "host-disk": {
    explainedBy: ["etcd-disk-unusable"],
    words: (facts: Named<"directory"> & Counted<"freeMib"> & Listed<"cleanUps">) => ({
      summary:
        facts.freeMib === 0
          ? `the disk of ${facts.directory} is full: less than 1 MiB is free, so Heddle may fail to store addresses and keys`
          : `the disk of ${facts.directory} is nearly full: ${facts.freeMib} MiB are free, and Heddle cannot store addresses and keys once they are used`,
      fix:
        facts.cleanUps.join(" && ") || `delete files on the file system of ${facts.directory}, or enlarge it`,
    }),
  },
  /** A process of Heddle uses nearly all of its file descriptors. */
  "host-open-files": byCommands(
    ({ pid, open, limit }: Counted<"pid" | "open" | "limit">) =>
      `process ${pid} of Heddle has ${open} of at most ${limit} files open`,
  ),
  /** The host's clock was wrong when the node got its certificate. */
  "host-clock": byCommands(
    ({ aheadMs }: Counted<"aheadMs">) =>
      `the clock is ${Math.round(Math.abs(aheadMs) / 60_000)} min ${aheadMs > 0 ? "ahead of" : "behind"} the server's, and certificates may be refused`,
  ),
  /** An `ip rule` of another program diverts packets for containers. */
  "host-routing-rule": {
    effect: "containers may lose packets",
    words: byCommands(
      ({ priority, table, route }: Counted<"priority" | "table"> & Named<"route">) =>
        `the ip rule with priority ${priority} sends packets for containers to table ${table}, where the route ${route} of another program takes them`,
    ),
  },
  /** An IPsec policy takes packets of containers. */
  "host-ipsec": {
    effect: "containers may lose packets",
    words: ({ selector, pool }: Named<"selector" | "pool">) => ({
      summary: `the IPsec policy "${selector}" takes packets for containers in ${pool}, and probes are lost`,
      fix: `exempt ${pool} in the configuration of your IPsec program, or delete a leftover policy with \`ip xfrm policy delete ${selector} dir out\``,
    }),
  },
  /** A range of Heddle overlaps addresses that the host uses. */
  "host-address-range": byKind({
    pool: (facts: Overlap) => ({
      summary: `pool ${facts.pool} of network "${facts.network}" overlaps ${facts.use}${facts.more > 0 ? ` and ${facts.more} more` : ""}: this host cannot reach containers there`,
      fix: overlapFix(facts),
    }),
    flannel: ({ pool, network }: Named<"pool" | "network">) => ({
      summary: `interfaces of flannel or another bridge plugin remain in pool ${pool} of network "${network}": its containers are outside of the fabric`,
      // A reboot also removes flannel's masquerade rules, which deleting its interfaces would leave.
      fix: "recreate its containers on all hosts, then remove that plugin and reboot this host",
    }),
    services: ({ taken, use, free }: Listed<"taken" | "free"> & Maybe<"use">) => ({
      summary: `range ${taken.join(" and ")} of service addresses overlaps ${use}: this host does not balance them`,
      fix: shellLine([["heddle", "server", "--service-range", ...free]]),
    }),
  }),
  /** A firewall drops or untracks packets that Heddle needs, or admits them ahead of a list of blocked addresses. */
  "host-firewall": {
    effect: "the host's firewall may drop packets of containers",
    words: byKind({
      blocks: byCommands((facts: Named<"name"> & Listed<"purposes" | "chains" | "cautions">) => {
        const chains = listed(facts.chains);
        const effects = [
          ...(chains ? [`makes an exception to your rules in chain ${chains}`] : []),
          ...facts.cautions,
        ];
        const warning = effects.length > 0 ? `; the fix ${effects.join(", and ")}` : "";
        return `${facts.name} blocks ${listed(facts.purposes)}${warning}`;
      }),
      untracks: byCommands(
        ({ table }: Named<"table">) =>
          `a notrack rule in table ${table} exempts containers from conntrack, which service addresses, masquerading and policies need`,
      ),
      early: byCommands(
        ({ chains, program }: Listed<"chains" | "program">) =>
          `rules with the comment heddle in chain ${listed(chains)} of ${program[0]} admit addresses that your later rules block; the fix moves them behind yours`,
      ),
    }),
  },
  /** A rule of another program takes the containers' DNS queries. */
  "host-dns-redirect": {
    effect: "containers may not resolve the names of the fabric",
    words: byCommands(
      (rule: NatRule) =>
        `${nameOf(rule)} takes the DNS queries that containers send to ${rule.dns}, so Heddle does not receive them`,
    ),
  },
  /** A rule of another program changes the source of traffic between containers. */
  "host-masquerade": {
    effect: "traffic between containers may arrive with another source address",
    words: byCommands(
      (rule: NatRule) =>
        `${nameOf(rule)} changes the source of traffic between containers, so policies on other nodes do not recognise the sender`,
    ),
  },
  /** Another program has a port on which Heddle listens. */
  "host-ports": byKind({
    dns: ({ steps, ...its }: Listener & Partial<Listed<"steps">>) => ({
      summary: `${who(its)} listens on port 53 of ${its.address === "*" ? "all addresses" : its.address}, and containers have no DNS`,
      fix:
        steps?.length === 0
          ? `configure ${its.program} to leave out the address ${its.address}, and restart it`
          : (steps?.join(" && ") ?? kill(its)),
    }),
    other: ({ other, ...its }: Listener & Maybe<"other">) => ({
      summary: `${who(its)} has ${its.address === "*" ? `port ${its.port}` : `${its.address}:${its.port}`}, which Heddle listens on`,
      fix: other ? `heddle up ${other}` : kill(its),
    }),
  }),
  /** systemd-resolved has no name server but the host itself. */
  "host-resolver": {
    effect: "containers may not resolve names outside of the fabric",
    words: ({ uplink }: Maybe<"uplink">) => ({
      summary: "systemd-resolved has no name server but this host itself, so external names time out",
      fix: uplink
        ? `resolvectl dns ${shellWord(uplink)} ADDRESS-OF-A-NAME-SERVER`
        : "this host has no default route either, so restore its address; without a default route, run `resolvectl dns LINK ADDRESS-OF-A-NAME-SERVER`",
    }),
  },
  /** Heddle precedes a private name server in Docker's list, and does not forward to it. */
  "host-engine-dns": ({ further }: Listed<"further">) => ({
    summary: `Docker's containers ask Heddle before ${further[0]}, and Heddle does not ask that server, so they miss the names that only it knows`,
    fix: `start the agent with \`--upstream ${further.join(" ")}\`; if containers need no such name, remove the server from "dns" in Docker's daemon.json`,
  }),
  /** Container runtimes use the network list of another CNI plugin. */
  "host-cni": byCommands(
    ({ others }: Listed<"others">) =>
      `container runtimes use ${others.join(", ")} instead of Heddle's network, which sorts later`,
  ),
  /** The host loses probes of containers, and the cause is unknown. */
  "host-container-probes": {
    explainedBy: [
      "host-firewall",
      "host-routing-rule",
      "host-ipsec",
      "host-dns-redirect",
      "conntrack-full",
      "address-taken",
    ],
    effect: "containers may lose packets",
    words: ({ losses }: { losses: readonly (Named<"what"> & Flags<"isUntracked" | "isQuery">)[] }) => {
      const listed = [...new Set(losses.map(({ what }) => what))].join(", ");
      const isUntracked = losses.every((loss) => loss.isUntracked);
      const harms = losses.some(({ isQuery }) => isQuery) ? "drops or redirects" : "drops";
      return {
        summary: isUntracked
          ? `probes show that conntrack does not track ${listed}; the rule that exempts them was not found`
          : `probes show that this host loses ${listed}; the rule or limit that ${harms} them was not found`,
        fix: `look for a rule that ${isUntracked ? "untracks" : harms} packets of the interfaces hd* in \`nft list ruleset\`, and in iptables-legacy if the host uses it${isUntracked ? "" : ", or for an IPsec policy in `ip xfrm policy`"}`,
      };
    },
  },
} satisfies ProblemDeclarations;

function overlapFix({ network, bridge, free, commands }: Overlap): string {
  // A bridge is on one host, so it is easier to move than the fabric's network.
  if (bridge !== undefined)
    return `remove the containers of that bridge, run \`docker network rm ${shellWord(bridge)}\`, and create it again with another subnet; \`default-address-pools\` in Docker's daemon.json keeps new networks out of the pool`;
  const line = shellLine(commands);
  return line && line.length <= lineCharsMax
    ? line
    : `recreate the network in ${free.join(" and ")}, with all other settings that \`heddle network show ${shellWord(network)}\` lists`;
}

function byCommands<Facts>(summary: (facts: Facts) => string) {
  return (facts: NoInfer<Facts> & Commands): Advice => ({
    summary: summary(facts),
    fix: shellLine(facts.commands),
  });
}

/** Returns the command that installs a package on the distribution of this os-release(5). */
export function installCommand(osRelease: string, { debian, redhat }: Named<"debian" | "redhat">): string {
  const ids = /^ID(?:_LIKE)?=.*$/gm;
  const isRedHat = (osRelease.match(ids) ?? []).some((line) => /fedora|rhel|centos/.test(line));
  return isRedHat ? `dnf install ${redhat}` : `apt-get install ${debian}`;
}

function nameOf({ action, position, chain, table, by }: NatRule): string {
  const place = by === "nft" ? `handle ${position}` : `number ${position} in ${by}`;
  return `the ${action} rule in chain ${chain} of table ${table} (${place})`;
}
