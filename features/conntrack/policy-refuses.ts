/** Asks the network policies of this node about the flows that a search finds after a repair of the rules. */
import type { Ip } from "../../base/addr/index.ts";
import type { FabricView } from "../../daemon/agent/index.ts";
import { isGateway } from "../../overlay/index.ts";
import { domainPatternsOf } from "../../policy/index.ts";
import { LocalDecisions } from "../policy/agent/local-decisions.ts";
import type { DecisionFacts } from "../policy/agent/node-policies.ts";
import { AddressIndex } from "./address-index.ts";
import type { Opening } from "./kernel/index.ts";

/** Distinct first packets whose decisions one search keeps. */
const decisionsKeptMax = 65_536;

export function policyRefuses(
  facts: DecisionFacts,
  view: FabricView,
  hostAddresses: ReadonlySet<Ip>,
): (opening: Opening) => boolean {
  const decisions = new LocalDecisions(facts);
  const addresses = new AddressIndex(view);
  const known = new Map<string, boolean>();
  // A connection outlives the DNS answer that admitted it, so an old one may have been allowed under any name.
  const anyName = facts.policies.flatMap(domainPatternsOf).map((pattern) => pattern.replace("*", "any"));
  const endAt = (ip: Ip) => {
    const { network } = addresses.endAt(ip);
    return {
      ip,
      ...(network !== undefined && { network, networkLabels: view.networks.get(network)?.labels }),
    };
  };
  const decide = ({ protocol, source, destination, port, mayBeOld }: Opening) => {
    const to = endAt(destination);
    const names = mayBeOld && to.network === undefined ? { names: anyName } : {};
    const connection = { from: endAt(source), to: { ...to, ...names }, protocol, port };
    return (["egress", "ingress"] as const).some(
      (side) => decisions.decide(connection, side).kind === "refused",
    );
  };
  return (opening) => {
    const ends = [opening.source, opening.destination];
    // A container and its own node always reach each other.
    if (ends.some((ip) => hostAddresses.has(ip) || isGateway(ip))) return false;
    const own = ends.flatMap((ip) => decisions.endpoint(ip) ?? []);
    // A container whose labels are still being read is closed only for that moment.
    if (own.length === 0 || own.some(({ labels, pod }) => !labels || pod === "unknown")) return false;
    const key = `${opening.protocol} ${ends} ${opening.port} ${opening.mayBeOld}`;
    const isRefused = known.get(key) ?? decide(opening);
    if (known.size < decisionsKeptMax) known.set(key, isRefused);
    return isRefused;
  };
}
