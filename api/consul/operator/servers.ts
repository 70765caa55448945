/**
 * The running servers, as Consul's routes show them. Every server accepts writes, but clients expect one leader, and
 * the same from each server: it is the one that has been listed longest. If the servers run etcd, its members, votes
 * and leader are shown instead, including the members that are down.
 */
import { joinHostPort, parseIp } from "../../../base/addr/index.ts";
import { consulServerPort } from "../../../registry/index.ts";
import type { RegistryProgress } from "../../access/guarded-reads.ts";
import type { SelfInfo } from "../../agent/agent-backend.ts";
import type { ClusterBackend, ServerList } from "../../heddle/servers.ts";

export interface ListedServer extends Pick<SelfInfo, "id" | "address" | "datacenter" | "version"> {
  readonly name: string;
  readonly startedAtMs: number;
  /** With Consul's port, which clients parse. */
  readonly peerAddress: string;
  readonly isLeader: boolean;
  readonly isVoter: boolean;
  readonly isHealthy: boolean;
}

export type Cluster = Pick<ClusterBackend, "recent"> | undefined;

export function serversOf(
  registry: RegistryProgress,
  self: SelfInfo,
  cluster?: Cluster,
): readonly ListedServer[] {
  const listed = registry.servers();
  const replicated = cluster?.recent();
  if (replicated) return membersOf(replicated, listed, self);
  // A server that could not write its record still responds.
  const servers = listed.length > 0 ? listed : [{ ...self, name: self.node, startedAtMs: 0 }];
  return servers.map((server, at) => ({
    ...server,
    peerAddress: joinHostPort(server.address, consulServerPort),
    isLeader: at === 0 && registry.contact().following,
    isVoter: true,
    isHealthy: registry.contact().following,
  }));
}

function membersOf(
  { servers }: ServerList,
  running: ReturnType<RegistryProgress["servers"]>,
  { datacenter }: SelfInfo,
) {
  return servers.flatMap(({ id, name, version = "", state, role, isLeader, etcd }): ListedServer[] => {
    if (!etcd) return [];
    const { address = parseIp(etcd.address), startedAtMs = 0 } = running.find((each) => each.id === id) ?? {};
    const peerAddress = joinHostPort(address, consulServerPort);
    const isHealthy = state === "present" && etcd.state === "answering";
    return [
      {
        id,
        name,
        address,
        datacenter,
        version,
        startedAtMs,
        peerAddress,
        isLeader,
        isVoter: role === "voter",
        isHealthy,
      },
    ];
  });
}

/** Returns "" while the store is out of reach. */
export function leaderAddress(registry: RegistryProgress, self: SelfInfo, cluster: Cluster): string {
  return serversOf(registry, self, cluster).find(({ isLeader }) => isLeader)?.peerAddress ?? "";
}
