/** Hops at the ends of a connection: the container's interface, its name, the health behind the name, the policies. */

import type { TraceHop } from "../../../api/index.ts";
import { count, shellWord } from "../../../base/text/index.ts";
import { faultOfHidden } from "../../../daemon/agent/index.ts";
import type { ExplainedInstance } from "../../../dns/index.ts";
import type { NameFacts, TraceEnd } from "../facts.ts";
import { failed, type HopKind, passed, unchecked, warning } from "../hop.ts";
import { serviceFix } from "../policy.ts";

export const server: HopKind = {
  hop: "server",
  judge: ({ outdated }) =>
    outdated === undefined
      ? undefined
      : unchecked(
          `${outdated}, so addresses, names and policies may have changed`,
          "see `heddle status` there",
        ),
};

export const interfaceHop: HopKind = {
  hop: "interface",
  judge: ({ own, interface: facts }) => {
    if (own.kind !== "container" || facts?.peer) return undefined;
    if (own.container === undefined)
      return failed(
        `no container of this node has the address ${own.address}`,
        "start the container, or look up its current address",
      );
    if (!facts)
      return unchecked(
        `another plugin created the interface of ${showEnd(own)}`,
        "check it with `ip address` in the container",
      );
    if (facts.isGone)
      return failed(
        `${own.container} does not run: its network namespace is gone`,
        "start the container again",
      );
    const [first] = facts.missing;
    if (first === undefined && facts.isHostEndOnly)
      return passed(`the host's end of ${facts.ifname} of ${showEnd(own)} is complete`);
    return first === undefined
      ? passed(`${facts.ifname} of ${showEnd(own)} is complete`)
      : failed(
          `${facts.ifname} of ${own.container} is incomplete; missing ${facts.missing.join("; ")}`,
          "restart the container; its program or another one on the host changed the interface",
        );
  },
};

export const peer: HopKind = {
  hop: "peer",
  judge: ({ interface: { peer: tunnel } = {} }) =>
    tunnel && (tunnel.fix === undefined ? passed(tunnel.summary) : failed(tunnel.summary, tunnel.fix)),
};

/** Returns the only hops of a trace from a peer to a host, which its gateway drops. Only the receiver knows a node's pool address. */
export function beyondPeer(ofSender: readonly TraceHop[], to: TraceEnd | undefined): TraceHop[] | undefined {
  const own = ofSender.find(({ hop }) => hop === peer.hop);
  if (!own || !to || to.kind === "container" || ofSender.some(({ hop }) => hop === "service"))
    return undefined;
  const text = `the gateway drops the packet, because ${to.address} is no container, peer or service address`;
  return [{ node: own.node, hop: own.hop, ...failed(text, "give that program a service address") }];
}

/** Policies and proximity make the answer depend on the client. */
function seeExplain({ name: dnsName, client }: NameFacts): string {
  const option = client === undefined ? [] : ["--client", client];
  // No option may follow the end of the options.
  const words = dnsName.startsWith("-") ? [...option, "--", dnsName] : [dnsName, ...option];
  return `see \`heddle explain ${words.map(shellWord).join(" ")}\``;
}

export const name: HopKind = {
  hop: "name",
  judge: ({ name: facts }) => {
    if (!facts) return undefined;
    const { name: dnsName, addresses, instances, meaning, hidden: [hidden] = [] } = facts;
    if (hidden !== undefined) {
      const { summary: cause, fix = "see `heddle explain`" } = faultOfHidden(hidden);
      return addresses.length > 0
        ? unchecked(`${dnsName} is ${addresses.join(", ")}, but ${cause}`, fix)
        : failed(`ACLs hide ${dnsName}, if it exists: ${cause}`, fix);
    }
    if (addresses.length > 0) return passed(`${dnsName} is ${addresses.join(", ")}`);
    if (instances.length > 0) return passed(`${dnsName} has ${count(instances.length, "instance")}`);
    return failed(`${dnsName}: ${meaning}`, seeExplain(facts));
  },
};

/** Fixes, by the reason for which DNS leaves an instance out. */
const fixes: Readonly<Partial<Record<ExplainedInstance["verdict"], string>>> = {
  critical: "repair the service, or the check itself",
  warning: "repair the service, or the check itself",
  "node-down": "start the node and its agent",
  maintenance: "end the maintenance of the instance",
  damped: "wait until the instance has been stable for some minutes",
  unreachable: "register the instance with an address of the fabric, or with a public one",
  "other-network": serviceFix,
  "other-tag": "register the instance with the tag",
  "other-port": "register the instance with the named port",
};

export const health: HopKind = {
  hop: "health",
  judge: ({ name: facts }) => {
    if (!facts || facts.instances.length === 0) return undefined;
    const { name: dnsName, addresses, instances } = facts;
    const missing = instances.filter(({ verdict }) => verdict in fixes);
    const worst = missing.find(({ verdict }) => verdict !== "other-network") ?? missing[0];
    if (addresses.length === 0 && !worst)
      return failed(`no instance of ${dnsName} has an IP address`, seeExplain(facts));
    if (addresses.length > 0 || !worst) {
      const named = instances.filter(({ verdict }) => !(verdict in fixes));
      return passed(`${named.length} of ${count(instances.length, "instance")} available`);
    }
    const checks = worst.failing.map(({ name: check, status }) => `check "${check}" is ${status}`).join(", ");
    return failed(
      `no instance of ${dnsName} is available: ${worst.id} on ${worst.node} (${checks || worst.verdict})`,
      fixes[worst.verdict] ?? seeExplain(facts),
    );
  },
};

export const policy: HopKind = {
  hop: "policy",
  judge: ({ policies }) => {
    if (policies.length === 0) return undefined;
    for (const { rule, fix, isAudit } of policies)
      if (fix !== undefined && !isAudit) return failed(rule, fix);
    const doubt = policies.find(({ problem }) => problem !== undefined);
    if (doubt)
      return warning(
        `${doubt.rule}, but the packet filter is not up to date: ${doubt.problem}`,
        "see `heddle status`",
      );
    for (const { rule, fix } of policies) if (fix !== undefined) return warning(rule, fix);
    return passed(policies.map(({ rule }) => rule).join("; "));
  },
};

export function showEnd({ address, container, kind, node }: TraceEnd): string {
  const called = container ?? (kind === "node" ? `node ${node}` : undefined);
  return called === undefined ? address : `${called} (${address})`;
}
