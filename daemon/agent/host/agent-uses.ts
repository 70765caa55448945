/** Derives the host resources that a running agent uses from its options and its view of the fabric. */

import { type Ip, parseIp } from "../../../base/addr/index.ts";
import { bgpPort, birdPid, isBgpPeerOf } from "../../../bgp/index.ts";
import { isSocket } from "../../../control/index.ts";
import type { SharedRange } from "../../../host/index.ts";
import { containerDns, type HostUses, type ListenAddress } from "../../../host/index.ts";
import type { HostPort } from "../../process/host-port.ts";
import type { AgentOptions } from "../../process/options.ts";
import type { FabricView } from "../dataplane/fabric-view.ts";

export interface AgentFacts {
  readonly options: Pick<
    AgentOptions,
    "servers" | "http" | "plainHttp" | "dns" | "furtherDns" | "vxlanPort" | "dataDir" | "runDir" | "zone"
  >;
  readonly node: string;
  readonly underlay: readonly Ip[];
  readonly view: FabricView;
  readonly sharedRanges: readonly SharedRange[];
  /** Address for agents of other hosts, if this process is also a server. */
  readonly grpc?: HostPort | undefined;
}

const bgpListener: ListenAddress = { ip: parseIp("0.0.0.0"), port: bgpPort, protocols: ["tcp"] };

export function agentUses(facts: AgentFacts): HostUses {
  const { options, node, underlay, view, sharedRanges, grpc } = facts;
  const { servers, http, plainHttp = [], dns, furtherDns = [], vxlanPort, dataDir, runDir, zone } = options;
  const others = [...view.nodes.values()].flatMap(({ name, fabric }) =>
    fabric && name !== node ? fabric : [],
  );
  const peers = others.flatMap(({ underlay, isRevoked }) => (isRevoked ? [] : underlay));
  const revokedPeers = others.flatMap(({ underlay, isRevoked }) => (isRevoked ? underlay : []));
  const isAlone = grpc === undefined && peers.length === 0 && servers.every(isSocket);
  const speaksBgp = view.peers.some((peer) => isBgpPeerOf(peer, { name: node, zone }));
  const bird = speaksBgp ? birdPid(runDir) : undefined;
  return {
    isRunning: true,
    pools: [...view.networks.values()].flatMap(({ name: network, pools }) =>
      pools.map(({ cidr }) => ({ network, cidr })),
    ),
    sharedRanges,
    sharedNetworks: [...view.networks.values()].filter(({ name }) =>
      sharedRanges.some(({ network }) => network === name),
    ),
    underlay,
    peers,
    ...(revokedPeers.length > 0 && { revokedPeers }),
    ...(!isAlone && { vxlanPort }),
    ...(grpc && { controlPort: grpc.port }),
    ...(grpc?.ip === "::" && { isControlDualStack: true }),
    listens: [
      { ...http, protocols: ["tcp"], option: "--http" },
      ...plainHttp.map((each) => ({ ...each, protocols: ["tcp"] as const, option: "--plain-http" })),
      ...[dns, ...furtherDns].map((each) => ({
        ...each,
        protocols: ["tcp", "udp"] as const,
        option: "--dns",
      })),
      containerDns,
      ...(speaksBgp ? [bgpListener] : []),
    ],
    dataDir,
    pids: [process.pid, ...(bird === undefined ? [] : [bird])],
  };
}
