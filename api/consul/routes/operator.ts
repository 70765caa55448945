/**
 * Consul's operator routes. If the servers run etcd, they show its members. With any other store, every running server
 * is a healthy voter while the responding one follows its store. Revision and last contact are those of the responding
 * server.
 */
import type { RouteBackends } from "../../access/route-backends.ts";
import type { SelfInfo } from "../../agent/agent-backend.ts";
import { blockingRead, type ReadContext } from "../../blocking/blocking.ts";
import { assertDatacenter } from "../../blocking/read-mode.ts";
import { empty, plainText } from "../../http/request.ts";
import { argument, type Call, json, type Route } from "../../http/route.ts";
import { consulVersion } from "../operator/members.ts";
import { type ListedServer, serversOf } from "../operator/servers.ts";

export function operatorRoutes(
  context: ReadContext,
  self: SelfInfo,
  backends: Pick<RouteBackends, "usage" | "cluster">,
): readonly Route[] {
  const { registry } = context;
  const serversFor = (call: Call) => {
    call.rights().assertConsulOperator("read");
    assertDatacenter(call.query, registry.datacenter);
    return serversOf(registry, self, backends.cluster);
  };

  const raft = (call: Call) => {
    const Servers = serversFor(call).map(({ id, name, peerAddress, isLeader, isVoter }) => ({
      ID: id,
      Node: name,
      Address: peerAddress,
      Leader: isLeader,
      ProtocolVersion: "3",
      Voter: isVoter,
      LastIndex: registry.index,
    }));
    // Consul reports no index for the configuration either.
    return json(call, { Servers, Index: 0 });
  };

  const healthOf = ({ id, name, peerAddress, startedAtMs, isHealthy }: ListedServer) => ({
    ID: id,
    Name: name,
    Address: peerAddress,
    Version: consulVersion,
    LastContact: `${registry.contact().lastContactMs}ms`,
    LastTerm: 0,
    LastIndex: registry.index,
    Healthy: isHealthy,
    StableSince: new Date(startedAtMs).toISOString(),
  });

  const summaryOf = (servers: readonly ListedServer[]) => {
    const { following } = registry.contact();
    // Without an etcd of their own, one server is enough, as long as the store works.
    const { hasQuorum = following, lossesSurvived = servers.length - 1 } = backends.cluster?.recent() ?? {};
    const Healthy = hasQuorum && servers.every(({ isHealthy }) => isHealthy);
    return { Healthy, FailureTolerance: hasQuorum ? lossesSurvived : 0 };
  };

  /** Without a store, a server cannot know that another one has failed. */
  const livenessOf = ({ id }: ListedServer) =>
    id === self.id || registry.servers().some((server) => server.id === id) ? "alive" : "failed";

  const health = (call: Call) => {
    const servers = serversFor(call);
    const summary = summaryOf(servers);
    const Servers = servers.map((server) => ({
      ...healthOf(server),
      SerfStatus: livenessOf(server),
      Leader: server.isLeader,
      Voter: server.isVoter,
    }));
    // Clients check only the status code.
    return json(call, { ...summary, Servers }, {}, summary.Healthy ? 200 : 429);
  };

  const state = (call: Call) => {
    const servers = serversFor(call);
    const summary = summaryOf(servers);
    const stateOf = (server: ListedServer) => ({
      ...healthOf(server),
      NodeStatus: livenessOf(server),
      NodeType: "voter",
      Status: server.isLeader ? "leader" : server.isVoter ? "voter" : "non-voter",
      Meta: { heddle_version: server.version },
    });
    return json(call, {
      ...summary,
      OptimisticFailureTolerance: summary.FailureTolerance,
      Leader: servers.find(({ isLeader }) => isLeader)?.id ?? "",
      Voters: servers.flatMap(({ id, isVoter }) => (isVoter ? id : [])),
      Servers: Object.fromEntries(servers.map((server) => [server.id, stateOf(server)])),
    });
  };

  const usage = (call: Call) => {
    call.rights().assertConsulOperator("read");
    return blockingRead(context, call, { kind: "instances" }, (headers) => {
      const Usage = { [registry.datacenter]: backends.usage(call) };
      return json(call, { Usage, KnownLeader: registry.contact().following }, headers);
    });
  };

  /**
   * Removes a node that is not alive from the catalog. A live node stays, because its agent would register it again.
   */
  const forceLeave = async (call: Call) => {
    call.rights().assertConsulOperator("write");
    const name = argument(call, "Missing node name");
    const reads = context.reads(call);
    const node = reads.node(name);
    if (!node && !registry.servers().some((server) => server.name === name))
      return plainText(500, `agent: No node found with name '${name}'`);
    if (node?.fabric && !reads.isLive(node.name)) await context.writes(call).removeNode(node.name);
    return empty();
  };

  return [
    { path: "/v1/operator/raft/configuration", methods: { GET: raft } },
    { path: "/v1/operator/autopilot/health", methods: { GET: health }, isLocal: true },
    { path: "/v1/operator/autopilot/state", methods: { GET: state }, isLocal: true },
    { path: "/v1/operator/usage", methods: { GET: usage } },
    { path: "/v1/agent/force-leave/*", methods: { PUT: forceLeave } },
  ];
}
