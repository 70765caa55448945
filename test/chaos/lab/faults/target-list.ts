/**
 * Lists the fault targets of a rig and the faults that each supports. A group has at most one fault at a
 * time.
 */
import type { FaultTarget } from "./plan.ts";

const hosts = 4;
const servers = 2;
const members = 3;

export const faultTargets: readonly FaultTarget[] = [
  ...named("h", hosts, (name) => ({
    name,
    group: name,
    kinds: ["kill", "pause", "cut", "weather", "fill", "wipe"],
  })),
  ...named("s", servers, (name) => ({
    name,
    group: name,
    kinds: ["kill", "pause", "cut", "fill", "orphan"],
  })),
  ...named("etcd", members, (name) => ({ name, group: "etcd", kinds: ["kill", "pause", "cut"] })),
  { name: "etcd", group: "etcd", kinds: ["quorum"] },
  // The link of both servers.
  { name: "servers", group: "servers", kinds: ["weather"] },
];

function named(prefix: string, count: number, make: (name: string) => FaultTarget): readonly FaultTarget[] {
  return Array.from({ length: count }, (_, index) => make(`${prefix}${index + 1}`));
}

export function groupOf(target: string): string {
  return faultTargets.find(({ name }) => name === target)?.group ?? target;
}
