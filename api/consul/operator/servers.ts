/**
 * The running servers, as Consul's routes show them. Every server accepts writes, but clients expect one leader, and
 * the same from each server: it is the one that has been listed longest.
 */
import { joinHostPort } from "../../../base/addr/index.ts";
import { consulServerPort } from "../../../registry/index.ts";
import type { RegistryProgress } from "../../access/guarded-reads.ts";
import type { SelfInfo } from "../../agent/agent-backend.ts";

export interface ListedServer extends Pick<SelfInfo, "id" | "address" | "datacenter" | "version"> {
  readonly name: string;
  readonly startedAtMs: number;
  /** With Consul's port, which clients parse. */
  readonly peerAddress: string;
  readonly isLeader: boolean;
}

export function serversOf(registry: RegistryProgress, self: SelfInfo): readonly ListedServer[] {
  const listed = registry.servers();
  // A server that could not write its record still responds.
  const servers = listed.length > 0 ? listed : [{ ...self, name: self.node, startedAtMs: 0 }];
  return servers.map((server, at) => ({
    ...server,
    peerAddress: joinHostPort(server.address, consulServerPort),
    isLeader: at === 0 && registry.contact().following,
  }));
}

/** Returns "" while the store is out of reach. */
export function leaderAddress(registry: RegistryProgress, self: SelfInfo): string {
  return serversOf(registry, self).find(({ isLeader }) => isLeader)?.peerAddress ?? "";
}
