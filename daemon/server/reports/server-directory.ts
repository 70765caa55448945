/** The list of servers that a server sends to its agents, and the rule by which a server has too many agents. Pure. */
import { type Ip, isIp, isLoopback, parseIp } from "../../../base/addr/index.ts";
import {
  keyOfServer,
  placeAmong,
  routesTo,
  type ServerPlace,
  splitHostPort,
} from "../../../control/index.ts";
import { learningLimits } from "../../process/limits.ts";
import type { ServerDirectory } from "../../process/status/shares.ts";

export interface AdvertisedServer extends Readonly<ServerPlace> {
  readonly name: string;
  readonly state: "present" | "missing" | "unobserved";
  readonly isSelf: boolean;
  readonly isCrowded: boolean;
}

/** Returns undefined until this server is among the servers, because agents replace their list with the result. */
export function directoryOf(servers: readonly AdvertisedServer[]): ServerDirectory | undefined {
  const self = servers.find(({ isSelf }) => isSelf);
  if (!self) return undefined;
  // A loopback address means the agent's own host. Only a server on loopback knows that its agents run there.
  const usable = servers.filter(
    ({ name, address }) => !isOnLoopback(address) || (isOnLoopback(self.address) && name === self.name),
  );
  // Servers share an address behind a load balancer, and after one has replaced another.
  const byAddress = [...Map.groupBy(usable, keyOfServer).values()].map((sharing) => ({
    ...placeAmong(
      sharing.find(({ state }) => state !== "missing") ?? (sharing[0] as AdvertisedServer),
      usable,
    ),
    isMissing: sharing.every(({ state }) => state === "missing"),
    isCrowded: sharing.some(({ state, isCrowded }) => state === "present" && isCrowded),
  }));
  return {
    self: self.address,
    ...(self.publicAddress && { publicSelf: self.publicAddress }),
    servers: byAddress,
  };
}

/** Returns the addresses of each other server. Returns undefined if two have the same, as on the loopback of different hosts. */
export function routesToOthers(
  servers: readonly (ServerPlace & { readonly isSelf: boolean })[],
  own: Ip,
): readonly (readonly string[])[] | undefined {
  if (new Set(servers.map(keyOfServer)).size < servers.length) return undefined;
  const isShared = ({ address }: ServerPlace) =>
    servers.filter((other) => other.address === address).length > 1;
  return servers
    .filter(({ isSelf }) => !isSelf)
    .map((server) =>
      isShared(server) ? [keyOfServer(server)] : routesTo(server, { own: [own], configured: [] }),
    );
}

/** Returns true if a server has so many more agents than its even share that some should move. */
export function isCrowded(agents: number, liveNodes: number, presentServers: number): boolean {
  const share = liveNodes / presentServers;
  return agents > share * (1 + learningLimits.crowdedPercent / 100) + learningLimits.crowdedAgentsMin;
}

function isOnLoopback(address: string): boolean {
  const { host } = splitHostPort(address);
  return host === "localhost" || (isIp(host) && isLoopback(parseIp(host)));
}
