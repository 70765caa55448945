/** Watches the status of a rig through every agent, and probes its names, its servers and the members of its store. */
import { ApiClient } from "../../../../api/index.ts";
import { waitFor } from "../../../lab/command.ts";
import { connects, resolves } from "../../status/probes.ts";
import { type LiveProbe, StatusWatch, statusTimeoutMs } from "../../status/watch.ts";
import type { Targets } from "../faults/inflict.ts";
import { allKinds } from "../faults/plan.ts";
import { grpcPort, type Rig } from "../rig.ts";
import { expectationOf } from "./expectations.ts";

/** No agent owns this service, so it has a name while any node is down. */
export const steadyName = "steady.service.consul";
const timeoutMs = 900;

export async function watchRig(rig: Rig, log: (line: string) => void): Promise<StatusWatch> {
  const steady = { Node: "external", Address: "192.0.2.1", Service: { Service: "steady" } };
  await waitFor("a registration", () => rig.api(rig.firstHost).json("PUT", "/v1/catalog/register", steady));
  const observers = rig.hosts.map(
    (host) => [host.name, rig.api(host, statusTimeoutMs, rig.aclToken)] as const,
  );
  const watch = new StatusWatch(Object.fromEntries(observers), log);
  watch.probe(...probesOf(rig));
  await watch.settingUp([["component"], ["path"]], async () => undefined);
  return watch;
}

/** Returns the same targets, whose faults the watch records. */
export function recordedTargets(rig: Rig, targets: Targets, watch: StatusWatch): Targets {
  const recorded = [...targets].map(([target, effects]) => {
    const entries = allKinds.flatMap((kind) => {
      const effect = effects[kind];
      return effect ? [[kind, watch.recorded(effect, expectationOf(rig, kind, target))] as const] : [];
    });
    return [target, Object.fromEntries(entries)] as const;
  });
  return new Map(recorded);
}

function probesOf({ hosts, servers, etcd, lab }: Rig): LiveProbe[] {
  const get = (port: number, host: string, path: string) =>
    new ApiClient({ kind: "tcp", host, port }, { timeoutMs }).exchange("GET", path);
  return [
    ...hosts.map(
      ({ name, netns }): LiveProbe => ({
        kind: "names",
        ends: [name],
        works: () => resolves(netns, "127.0.0.1", 8600, steadyName),
      }),
    ),
    ...servers.map(
      ({ name, address, httpPort }): LiveProbe => ({
        kind: "redundancy",
        ends: [name],
        works: async () =>
          (await connects(lab.router.netns, address, grpcPort)) &&
          (await get(httpPort, "127.0.0.1", "/v1/kv/none?consistent")).status < 500,
      }),
    ),
    ...etcd.addresses.map((address, index): LiveProbe => {
      const [host = "", port] = address.split(":");
      return {
        kind: "redundancy",
        ends: [`etcd${index + 1}`],
        works: async () => (await get(Number(port), host, "/health")).status === 200,
      };
    }),
  ];
}
