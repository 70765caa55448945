/** Watches the status of linked datacenters. Each one must name the links that it has lost, and no other. */
import { openPorts } from "../../lab/clouds.ts";
import type { Datacenter } from "../../lab/datacenters.ts";
import type { Cause, Expectation } from "../status/judge.ts";
import { connects } from "../status/probes.ts";
import { type LiveProbe, StatusWatch } from "../status/watch.ts";

export async function watchLinks(
  all: readonly Datacenter[],
  log: (line: string) => void,
): Promise<StatusWatch> {
  const watch = new StatusWatch(Object.fromEntries(all.map(({ name, api }) => [name, api])), log);
  const probe = (from: Datacenter, to: Datacenter): LiveProbe => ({
    kind: "packets",
    ends: [from.name, to.name],
    observer: from.name,
    works: () => connects(from.edge.netns, to.cloud.publicAddress, openPorts.tcp),
  });
  watch.probe(...all.flatMap((from) => all.filter((to) => to !== from).map((to) => probe(from, to))));
  await watch.settingUp([["link"], ["component"]], async () => undefined);
  return watch;
}

export function partitionOf(name: string, others: readonly string[]): Expectation {
  return {
    title: `cut ${name} from ${others.join(" and ")}`,
    causes: ({ ends }) =>
      ends.includes(name) && ends.some((end) => others.includes(end)) ? [["link", ends[1] ?? ""]] : [],
    entails: [name, ...others].map((each): Cause => ["link", each]),
  };
}
