/** The part for `heddle flows`. It only listens until the first refused packet, deleted connection, question or reading of metrics. */
import { counter, gauge, type Metric, problemRows, type RefusalCount } from "../../../api/index.ts";
import type { Ip } from "../../../base/addr/index.ts";
import { detach } from "../../../base/defects/index.ts";
import { messageOf } from "../../../base/errors/index.ts";
import { describeProblem, type Problem } from "../../../base/problems/index.ts";
import {
  agentPart,
  answerByKind,
  connectionPart,
  containerNamesPart,
  dataplanePart,
  isNodeAddress,
  nodePart,
  registrationsPart,
} from "../../../daemon/agent/index.ts";
import { type PublishedPort, refusalLogGroup } from "../../../overlay/index.ts";
import type { Endpoint } from "../../../plugins/index.ts";
import { serviceAddressesPart } from "../../addresses/agent/service/part.ts";
import { egressNamesPart } from "../../egress-names/part.ts";
import { policyPart } from "../../policy/agent/part.ts";
import { routesPart } from "../../routes/agent/part.ts";
import { lazyCollector } from "../collector/lazy-collector.ts";
import { ContainerHistory } from "./container-history.ts";
import type { FlowLog, FlowLogOptions } from "./flow-log.ts";
import { NetworkArrivals } from "./network-arrivals.ts";
import { readPortRange } from "./port-range.ts";
import type { Counts } from "./refusal-counts.ts";

export const flowLogPart = agentPart({
  name: "flow log",
  needs: {
    self: nodePart,
    registrations: registrationsPart,
    connection: connectionPart,
    dataplane: dataplanePart,
    names: containerNamesPart,
    policies: policyPart,
    services: serviceAddressesPart,
    lookups: egressNamesPart,
    routes: routesPart,
  },
  open(
    { kernel, tables, clock, teardown },
    { self, registrations, connection, dataplane, names, policies, services, lookups, routes },
  ) {
    const { traffic } = kernel;
    const containers = new ContainerHistory(clock, (ip) => {
      const lease = dataplane.ipam.leaseAt(ip);
      return lease && { name: names.at(ip)?.name, sinceMs: lease.allocatedAtMs };
    });
    const arrivals = new NetworkArrivals(clock, dataplane.view.networks);
    const followNetworks = () => arrivals.follow(dataplane.view.networks);
    teardown.add("arrivals of networks", connection.fabric.onChange(followNetworks));
    const portRangeOf = (ip: Ip) => {
      const hasAddress = (each: Endpoint) =>
        each.phase !== "attaching" && each.addresses.some((own) => own.ip === ip);
      return readPortRange(kernel, dataplane.endpoints.list().find(hasAddress));
    };
    const stopping = new AbortController();
    let published: readonly PublishedPort[] = [];
    let listenProblem: string | undefined;
    const listen = () => {
      try {
        traffic.followPacketLog(
          refusalLogGroup,
          (packet) => record((log) => log.refused(packet)),
          stopping.signal,
        );
        listenProblem = undefined;
      } catch (error) {
        listenProblem = messageOf(error);
      }
    };
    const problem = (): Problem | undefined => {
      if (listenProblem !== undefined) listen();
      const cause =
        listenProblem ?? (dataplane.reconciler.recordingProblem ?? policies.recordingProblem)?.message;
      return cause
        ? { code: "flow-log-failing", facts: { error: cause, group: refusalLogGroup } }
        : undefined;
    };
    const options: FlowLogOptions = {
      node: self.name,
      clock,
      traffic,
      tables,
      policies,
      problem() {
        const found = problem();
        return found && describeProblem(found);
      },
      ...(policies.all.some(({ isAudit }) => isAudit) && { auditsLostAtMs: clock.wallMs() }),
      view: () => dataplane.view,
      knownSinceMs: (network) => arrivals.sinceMs(network),
      holderOf: (ip: Ip) => {
        const lease = dataplane.ipam.leaseAt(ip);
        return lease && (isNodeAddress(lease) ? "node" : "container");
      },
      hadContainer: (ip, atMs) => containers.endedAt(ip, atMs) !== undefined,
      hostAddresses: async () => (await kernel.addresses()).map(({ ip }) => ip),
      namesOf: (container, destination) => lookups.namesOf(container, destination),
      isInside: lookups.isInside,
      lookupsOf: lookups.lookupsOf,
      portRangeOf,
      knowledge: () => ({
        ownAddresses: dataplane.nodeAddress.addresses,
        containers,
        services: registrations.backend.services(),
        serviceAddresses: services.byName,
        published,
        gatewayOf: (source, destination) => routes()?.routeOf(source, destination)?.gateway,
      }),
    };
    let opened: Promise<FlowLog> | undefined;
    const open = () => (opened ??= import("./flow-log.ts").then((module) => new module.FlowLog(options)));
    // If an upgrade has removed the code, `heddle flows` reports that.
    const record = (add: (log: FlowLog) => void): void =>
      detach(
        "record a flow",
        open().then(add, () => undefined),
      );
    const unsubscribe = lookups.onRefusedQuery((query) => record((log) => log.refusedQuery(query)));
    const ignoreDeleted = traffic.onDeleted?.((connections) => {
      const atMs = clock.wallMs();
      record((log) => log.deleted(connections, atMs));
    });
    teardown.add("flow log", async () => {
      unsubscribe();
      ignoreDeleted?.();
      stopping.abort();
      (await opened)?.close();
    });
    const answers = {
      flows: async (json: string) => (await open()).answerFlows(json),
      "flow-ends": async (json: string) => (await open()).answerEnds(json),
    };
    const agents = () => dataplane.view.nodes.values().flatMap(({ name, fabric }) => (fabric ? [name] : []));
    return {
      localApi: {
        flows: lazyCollector({
          clock,
          nodes: () => [...new Set([self.name, ...agents()])],
          ownerOf: (node) => dataplane.view.nodes.get(node)?.fabric?.tenant,
          networks: async () => dataplane.view.networks.values(),
          // The node's own flows need no server.
          ask: (node, json) =>
            node === self.name ? answerByKind([{ answers }], json) : connection.ask(node, json),
        }),
      },
      start: listen,
      answers,
      applied: (state) => {
        published = state.published ?? [];
      },
      flows: {
        end(addresses) {
          const [ip] = addresses;
          if (ip) containers.end(addresses, policies.endpointAt(ip), portRangeOf(ip));
        },
        clear: async () => undefined,
      },
      status: () => {
        const found = problem();
        return problemRows("flow log", found ? [found] : []);
      },
      metrics: async () => {
        const log = await open();
        return flowMetrics(log.counts(), log.followers);
      },
    };
  },
});

function flowMetrics({ refusals, audits }: Counts, followers: number): readonly Metric[] {
  const byPolicy = (counts: readonly RefusalCount[]) =>
    counts.flatMap(({ policy, rule, packets }) =>
      policy ? { value: packets, labels: { policy, direction: rule } } : [],
    );
  return [
    counter(
      "heddle.policy.refused.packets.total",
      "Packets that no rule allowed, for each policy that selects the endpoint",
      byPolicy(refusals),
    ),
    counter(
      "heddle.policy.audited.packets.total",
      "Packets that passed and that no rule would allow, for each policy in audit mode that selects the endpoint",
      byPolicy(audits),
    ),
    counter(
      "heddle.filter.refused.packets.total",
      "Packets refused by the isolation of networks, a source rule or another fixed rule",
      refusals.flatMap(({ policy, rule, packets }) => (policy ? [] : { value: packets, labels: { rule } })),
    ),
    gauge("heddle.flows.followers", "Clients that follow the flows of this node", followers),
  ];
}
