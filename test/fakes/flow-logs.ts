/** The flow logs of two nodes behind one collector, with scripted traffic. */
import type { FlowsRequest } from "../../api/index.ts";
import { type Ip, parseCidr, parseIp } from "../../base/addr/index.ts";
import { firstGeneration, tenantLabel } from "../../base/tenancy/index.ts";
import { answerByKind } from "../../daemon/agent/connection/questions.ts";
import { emptyFabricView, type FabricView } from "../../daemon/agent/dataplane/fabric-view.ts";
import { ContainerHistory, type Holder } from "../../features/flow-log/agent/container-history.ts";
import { FlowLog } from "../../features/flow-log/agent/flow-log.ts";
import { NetworkArrivals } from "../../features/flow-log/agent/network-arrivals.ts";
import { FlowCollector } from "../../features/flow-log/collector/flow-collector.ts";
import { declared } from "../../features/policy/declared.ts";
import type { Connection, NftCounts, TrackedConnection } from "../../kernel/index.ts";
import { fixedRefusals, type PublishedPort } from "../../overlay/index.ts";
import type { NetworkPolicy } from "../../policy/index.ts";
import type { ServiceRecord } from "../../registry/index.ts";
import { ManualClock } from "./manual-clock.ts";

export const [db, web, guest] = ["10.1.1.2", "10.1.2.2", "10.1.2.3"].map(parseIp) as [Ip, Ip, Ip];
export const dbPolicy: NetworkPolicy = { name: "db", network: "shop", endpoints: [], ingress: [] };
export const labels = { app: "shop", "config-hash": "4f2a9c1be07d" };
const nodeAddresses: Readonly<Record<string, string>> = { h1: "10.1.1.0", h2: "10.1.2.0" };
export const policyMark = 7;
export const auditMarks = { ingress: 8, egress: 9 };
export const [forgedMark = 0] =
  fixedRefusals()
    .entries()
    .find(([, { rule }]) => rule === "source:forged") ?? [];
export const view = {
  ...emptyFabricView,
  nodes: new Map(
    [1, 2].map((n) => [`h${n}`, { name: `h${n}`, address: `192.0.2.${n}`, fabric: { underlay: [] } }]),
  ),
  networks: new Map(
    ["shop", "bank"].map((name, at) => [
      name,
      {
        name,
        generation: firstGeneration,
        labels: { [tenantLabel]: name },
        pools: [{ cidr: `10.${at + 1}.0.0/16` }],
      },
    ]),
  ),
  prefixes: new Map(
    [1, 2].map((n) => [
      `h${n}`,
      [
        { network: "shop", cidr: parseCidr(`10.1.${n}.0/24`) },
        { network: "bank", cidr: parseCidr(`10.2.${n}.0/24`) },
      ],
    ]),
  ),
} as unknown as FabricView;

export function tcp(
  source: string,
  destination: string,
  destinationPort = 80,
  sourcePort = 40_000,
): TrackedConnection {
  const ends = { source: parseIp(source), sourcePort, destination: parseIp(destination), destinationPort };
  return { protocol: "tcp", ...ends, id: sourcePort, isReplied: true, isOpen: true, idleMs: 0 };
}

function nodeOf(node: string, clock: ManualClock, names: Readonly<Record<string, string>>) {
  const holders = new Map<string, Holder>(
    Object.entries(names).map(([ip, name]) => [ip, { name, sinceMs: 0 }]),
  );
  const state = {
    holders,
    containers: new ContainerHistory(clock, (ip) => holders.get(ip)),
    tracked: [] as TrackedConnection[],
    policies: [] as NetworkPolicy[],
    published: [] as PublishedPort[],
    hostAddresses: [] as Ip[],
    arrivals: new NetworkArrivals(clock, view.networks),
    lookups: new Map<string, readonly string[]>(),
    asked: new Map<string, string[]>(),
    counts: undefined as NftCounts | undefined,
    report: undefined as ((connection: TrackedConnection) => void) | undefined,
  };
  const endpoints = () => [...holders.keys()].map((ip) => ({ network: "shop", ips: [parseIp(ip)], labels }));
  const log = new FlowLog({
    node,
    tables: Object.values(declared.tables),
    clock,
    view: () => view,
    knownSinceMs: (network) => state.arrivals.sinceMs(network),
    holderOf: (ip) => (holders.has(ip) ? "container" : ip === nodeAddresses[node] ? "node" : undefined),
    hadContainer: (ip, atMs) => state.containers.endedAt(ip, atMs) !== undefined,
    portRangeOf: async () => undefined,
    problem: () => undefined,
    hostAddresses: async () => state.hostAddresses,
    namesOf: (container, destination) => state.lookups.get(`${container} ${destination}`) ?? [],
    isInside: () => false,
    lookupsOf: (ip) => ({ answered: state.asked.get(ip) ?? [], failed: [] }),
    traffic: {
      async *connections() {
        yield state.tracked;
      },
      findConnection: () => undefined,
      followConnections(report, _lost, signal) {
        state.report = report;
        signal.addEventListener("abort", () => Object.assign(state, { report: undefined }));
      },
      followPacketLog: () => undefined,
      nftCounts: (family, table) =>
        family === "inet" && table === "heddle_policy" ? state.counts : undefined,
    },
    policies: {
      all: state.policies,
      refusals: new Map([
        [policyMark, { direction: "ingress", policies: ["shop/db"] }],
        [auditMarks.ingress, { direction: "ingress", policies: ["shop/db"], isAudit: true }],
        [auditMarks.egress, { direction: "egress", policies: ["shop/web"], isAudit: true }],
      ]),
      facts: () => ({
        policies: state.policies,
        endpoints: endpoints(),
        remoteMembers: () => [],
        problem: undefined,
      }),
    },
    knowledge: () => ({
      ...state,
      ownAddresses: [],
      services: [{ name: "postgres", address: db, port: 80 } as unknown as ServiceRecord],
      serviceAddresses: new Map(),
    }),
  });
  const refuse = (connection: Connection, mark = policyMark) =>
    log.refused({ connection, mark, linkIndex: 4 });
  const answers = {
    flows: (json: string) => log.answerFlows(json),
    "flow-ends": async (json: string) => log.answerEnds(json),
  };
  return Object.assign(state, { log, refuse, answers });
}

export function fabric(others: Readonly<Record<string, (json: string) => Promise<string>>> = {}) {
  const clock = new ManualClock();
  const h1 = nodeOf("h1", clock, { [db]: "db-1" });
  const h2 = nodeOf("h2", clock, { [web]: "shop/web-1", [guest]: "guest-1" });
  const collector = new FlowCollector({
    clock,
    nodes: () => ["h1", "h2", ...Object.keys(others)],
    ownerOf: (node) => /^of-(\w+)$/.exec(node)?.[1],
    networks: async () => view.networks.values(),
    ask: (node, json) => others[node]?.(json) ?? answerByKind([node === "h1" ? h1 : h2], json),
  });
  const ask = (request: Partial<FlowsRequest> = {}) =>
    collector.collect({ filter: {}, limit: 100, mayReadService: () => true, ...request });
  const flows = async (request?: Partial<FlowsRequest>) => (await ask(request)).flows;
  const network = (name: string) => view.networks.get(name) as { createdAtMs?: number };
  return { clock, h1, h2, ask, flows, network };
}
