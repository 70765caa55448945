/** The status that each planned fault calls for. */
import { anyOf, type Cause, type Expectation, type Probe } from "../../status/judge.ts";
import type { FaultKind } from "../faults/plan.ts";
import type { Rig } from "../rig.ts";

/** Returns `causes` for a fault that affects the probes with this end. */
export function at(end: string, ...causes: readonly Cause[]): Expectation["causes"] {
  return ({ ends }: Probe) => (ends.includes(end) ? causes : []);
}

export function expectationOf(rig: Rig, kind: FaultKind, target: string): Expectation {
  const title = `${kind} ${target}`;
  const hosts = rig.hosts.map(({ name }) => name);
  const server = rig.servers.find(({ name }) => name === target);
  if (hosts.includes(target)) return { title, ...ofAgent(kind, target) };
  if (server) {
    const lost: Cause = ["server", server.address];
    // An orphan's agents may report the lost store until they have moved.
    const entails: Cause[] = kind === "orphan" ? [lost, ["store"]] : [lost];
    return { title, causes: at(target, lost), entails, endsSessions: true };
  }
  if (kind === "weather") return { title, causes: () => [], entails: [["node"], ["server"]] };
  if (kind === "quorum")
    return {
      title,
      causes: (probe) => (probe.kind === "redundancy" ? [["store"]] : []),
      entails: [["store"], ["server"], ["component"]],
      endsSessions: true,
      masksOthers: true,
    };
  const [address = ""] = rig.etcd.addresses[Number(target.at(-1)) - 1]?.split(":") ?? [];
  const lost: Cause = ["store", address];
  // The reads of a server that uses this member fail, until it has noticed the silence and names the member.
  return { title, causes: at(target, lost), entails: [lost, ["store", "store-unread"]] };
}

function ofAgent(kind: FaultKind, node: string): Omit<Expectation, "title"> {
  const entails = anyOf(node);
  if (kind === "weather")
    return { causes: at(node, ["path", node], ["node", node]), entails, isolates: [node] };
  if (kind !== "fill") return { causes: at(node, ["node", node]), entails, isolates: [node] };
  const disk = at(node, ["component", "journal", node], ["component", "host", node]);
  return { causes: (probe) => (probe.kind === "addresses" ? disk(probe) : []), entails };
}
