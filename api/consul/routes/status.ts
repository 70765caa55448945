/** `/v1/status/…` and `/v1/agent/members`: the servers and agents. Nodes outside the fabric are no members. */
import type { SelfInfo } from "../../agent/agent-backend.ts";
import { filterOf, marked, type ReadContext } from "../../blocking/blocking.ts";
import { assertDatacenter, refuseUnsupported } from "../../blocking/read-mode.ts";
import { type Call, json, type Route } from "../../http/route.ts";
import { memberJson } from "../operator/members.ts";
import { type Cluster, leaderAddress, serversOf } from "../operator/servers.ts";

export function statusRoutes(context: ReadContext, self: SelfInfo, cluster: Cluster): readonly Route[] {
  const { registry } = context;
  const leader = (call: Call) => {
    assertDatacenter(call.query, registry.datacenter);
    return json(call, leaderAddress(registry, self, cluster));
  };
  const peers = (call: Call) => {
    assertDatacenter(call.query, registry.datacenter);
    return json(
      call,
      serversOf(registry, self, cluster).flatMap(({ peerAddress, isVoter }) => (isVoter ? peerAddress : [])),
    );
  };
  const members = (call: Call) => {
    refuseUnsupported(call.query, ["filter"]);
    const reads = context.reads(call);
    const all = serversOf(registry, self).map((server) => ({ ...server, isServer: true, isAlive: true }));
    const servers = all.filter(({ name }) => call.rights().allows("node", name, "read"));
    const agents = () =>
      reads
        .nodes()
        .filter(({ name, fabric }) => fabric && !servers.some((server) => server.name === name))
        .map((node) => ({ ...node, isServer: false, isAlive: reads.isLive(node.name) }));
    const shown = call.query.flag("wan", "Invalid value for ?wan")
      ? servers.map((server) => ({ ...server, name: `${server.name}.${server.datacenter}` }))
      : [...servers, ...agents()];
    const headers = servers.length < all.length ? { "X-Consul-Results-Filtered-By-ACLs": "true" } : {};
    return filterOf(call)(shown, memberJson, (found) =>
      marked(json(call, found.map(memberJson), headers), reads),
    );
  };
  return [
    { path: "/v1/status/leader", methods: { GET: leader }, isLocal: true },
    { path: "/v1/status/peers", methods: { GET: peers }, isLocal: true },
    { path: "/v1/agent/members", methods: { GET: members }, isLocal: true },
  ];
}
