/** The workloads that run in the benchmark's own process, without the kernel and BIRD. */
import { parseCidr, parseIp, parseIpv4 } from "../../../base/addr/index.ts";
import { systemClock } from "../../../base/clock/index.ts";
import { birdConfiguration, type SpeakerDesired } from "../../../bgp/configuration.ts";
import { nextHopOverrides, withOverrides } from "../../../bgp/next-hops.ts";
import { type PeeringNode, peeringsOf } from "../../../bgp/peering.ts";
import { keepSessionIds } from "../../../bgp/reload.ts";
import { readSessions } from "../../../bgp/sessions.ts";
import { newKeyPair } from "../../../overlay/index.ts";
import { newPath } from "../../../overlay/wireguard/inherited-paths.ts";
import { type MeshNode, membersOf } from "../../../overlay/wireguard/members.ts";
import { MeshProber } from "../../../overlay/wireguard/mesh-prober.ts";
import { planPeers } from "../../../overlay/wireguard/plan-peers.ts";
import type { Part } from "./workload.ts";

const pids = [process.pid];
const underlayOf = (at: number) => [parseIp(`198.18.${at >> 7}.${(at & 127) + 1}`)];

/** A pass compares all peers with the device. */
export const wireguard: Part = (measure) => {
  const nodes: MeshNode[] = [];
  const prober = new MeshProber("n0", systemClock, () => undefined);
  const add = (at: number) =>
    nodes.push({
      name: `n${at}`,
      epoch: at,
      publicKey: newKeyPair().publicKey,
      port: 51_872,
      isRelay: at === 1,
      underlay: underlayOf(at),
      prefixes: [parseCidr(`10.${at >> 8}.${at & 255}.0/24`)],
    });
  const pass = (round: number) => {
    prober.follow(membersOf(nodes.slice(0, nodes.length - (round % 2))), newPath);
    prober.observe([]);
    prober.round(1420);
    planPeers(prober.desiredPeers(), []);
  };
  return measure({ size: 30, pids, add, whole: { join: pass } });
};

/** BIRD has one file for the sessions of a mesh, and lists all of them. */
export const bgp: Part = (measure) => {
  const nodes: PeeringNode[] = [];
  const self = { name: "self", zone: "default", underlay: [parseIp("198.19.0.1")] };
  const place = { announced: { table: 100, protocol: 100 }, logFile: "log", withdrawalFiles: [] };
  const desired: Omit<SpeakerDesired, "peerings"> = {
    routerId: parseIpv4("198.19.0.1"),
    families: [4],
    addresses: [],
    refused: [],
    precedence: { hostRoutes: [], laterRoutes: [], ownBlocks: [], essential: [], pools: [] },
  };
  const addresses = [{ ip: parseIp("198.19.0.1"), prefix: 24, scope: 0, linkIndex: 2 }];
  let text = "";
  const pass = () => {
    const planned = peeringsOf([{ name: "mesh", as: 64_512, localAs: 64_512 }], self, nodes, () => true);
    const peerings = keepSessionIds(planned, text);
    const shown = peerings.flatMap(({ id }) => [
      `${id} BGP --- up 1797617377 Established`,
      "  BGP state: Established",
      "  Source address: 198.19.0.1",
      "  Channel ipv4",
      "    Routes: 1 imported, 1 exported, 1 preferred",
    ]);
    const sessions = readSessions(shown, peerings);
    // No session has a next hop, as when the node gets an address after BIRD has started.
    const overrides = nextHopOverrides(sessions, addresses);
    withOverrides(sessions, overrides);
    text = birdConfiguration({ ...desired, peerings }, place, overrides);
  };
  const add = (at: number) => nodes.push({ name: `n${at}`, zone: "default", underlay: underlayOf(at) });
  return measure({ size: 30, pids, add, whole: { join: pass } });
};
