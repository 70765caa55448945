/** Hops of a service. The other hops follow the connection to one of its instances. */

import { shellOperands, shellWord, shownName } from "../../../base/text/index.ts";
import { traceLimits } from "../admission.ts";
import type { InstanceFacts, ServiceFacts } from "../facts.ts";
import { failed, type HopKind, passed, probeHop, unchecked } from "../hop.ts";
import { losesPackets } from "../live.ts";

/** Instances that one hop names. */
const namedMax = 5;

export const service: HopKind = {
  hop: "service",
  judge: ({ service: facts, other, port: followedPort }) => {
    if (!facts) return undefined;
    const following = `following ${other?.address} port ${followedPort}, 1 of ${facts.instances.length}`;
    if (facts.namespace !== undefined) return judgeClusterService(facts, following);
    const { name, address, port, ports, instances, balanced } = facts;
    if (name === undefined)
      return failed(`no service has the address ${address}`, "look it up with `heddle service ls`");
    const dnsName = `${name}.service.consul`;
    if (ports.length === 0)
      return failed(
        `service ${shownName(name)} has no healthy instance for ${address}`,
        `see \`heddle explain ${shellOperands(dnsName)}\``,
      );
    if (instances.length === 0)
      return failed(
        `service ${shownName(name)} has no port ${port}`,
        `use port ${ports.join(" or ")}, or add it to the metadata heddle-virtual-ports`,
      );
    const stale = balanced.find((ip) => !instances.some((instance) => instance.ip === ip));
    if (balanced.length === 0 || stale !== undefined)
      return failed(
        `Linux sends port ${port} of ${address} to ${stale ?? "no instance"} instead of the healthy instances of ${shownName(name)}`,
        "the agent restores its table; if this persists, see `heddle status` and `nft monitor`",
      );
    return passed(`port ${port} of ${address} leads to service ${shownName(name)}; ${following}`);
  },
};

function judgeClusterService(
  { namespace = "", name = "", address, port, ports, instances }: ServiceFacts,
  following: string,
) {
  const title = `the Service ${namespace}/${name}`;
  const describe = `\`kubectl -n ${shellWord(namespace)} describe service ${shellWord(name)}\``;
  if (port === undefined)
    return unchecked(`${title} has no TCP port`, `trace to one of the endpoints in ${describe}`);
  if (!ports.includes(port))
    return failed(`${title} has no TCP port ${port}`, `use one of the ports in ${describe}`);
  if (instances.length === 0)
    return failed(
      `${title} has no ready endpoint for port ${port}`,
      `compare its selector in ${describe} with the ready pods`,
    );
  return passed(`port ${port} of ${address} belongs to ${title}, which kube-proxy balances; ${following}`);
}

export const serviceAnswer: HopKind = {
  hop: probeHop,
  judge: ({ service: facts, live }) => {
    if (!facts || !live?.service) return undefined;
    const target = `TCP port ${facts.port} of the service address ${facts.address}`;
    return live.service.kind === "reply"
      ? passed(`${target} answers after ${live.service.tookMs.toFixed(1)} ms`)
      : failed(
          `${target} accepts no connection`,
          facts.namespace === undefined
            ? "repair the instances that do not answer, or look for rules of other programs with `nft list ruleset`"
            : "repair the endpoints that do not answer; if all answer, check kube-proxy on this node",
        );
  },
};

export const everyInstance: HopKind = {
  hop: "instances",
  judge: ({ instances = [] }) => {
    const { length: count } = instances;
    if (count < 2) return undefined;
    const lost = instances.filter(({ live }) => live && losesPackets(live));
    if (lost.length > 0)
      return failed(`${lost.length} of ${count} instances fail: ${showSome(lost)}`, "trace each of them");
    const untried = instances.filter(({ live }) => !live);
    if (untried.length === 0) return passed(`all ${count} instances answer`);
    return unchecked(
      `no packet was sent to ${untried.length} of ${count} instances: ${showSome(untried)}`,
      count > traceLimits.traceInstancesMax
        ? `a trace probes at most ${traceLimits.traceInstancesMax}, so trace the others by address`
        : `run the trace on the sender's node, as root or with a token that has agent = "write"`,
    );
  },
};

function showSome(instances: readonly InstanceFacts[]): string {
  const named = instances
    .slice(0, namedMax)
    .map(({ end: { address, node } }) => (node === undefined ? address : `${address} on ${node}`));
  const more = instances.length - named.length;
  return `${named.join(", ")}${more > 0 ? ` and ${more} more` : ""}`;
}
