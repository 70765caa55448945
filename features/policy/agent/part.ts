/** The part that applies network policies, and publishes the peer groups of this node's endpoints. */

import {
  agentPart,
  connectionPart,
  containerNamesPart,
  dataplanePart,
  journalPart,
  nodePart,
} from "../../../daemon/agent/index.ts";
import { isGroupNetwork, peerGroupsOf } from "../../../policy/index.ts";
import { declared } from "../declared.ts";
import { type LabelSource, withoutEngine } from "./local-endpoints.ts";
import { NodePods, type PodSource } from "./node-pods.ts";
import { type NameSource, NodePolicies } from "./node-policies.ts";
import { PeerRegistrations } from "./peer-registrations.ts";

declare module "../../../daemon/agent/index.ts" {
  interface AgentHooks {
    /** At most one part has this hook, and it precedes the part `policies`. */
    readonly containerLabels?: LabelSource;
    /** Makes the node enforce the policies of a cluster. At most one part has this hook, and it precedes the part `policies`. */
    readonly podSource?: PodSource;
    /** Gives rules by DNS name their addresses. At most one part has this hook. */
    readonly learnedNames?: NameSource;
  }
}

export const policyPart = agentPart({
  name: "policies",
  declared,
  needs: {
    node: nodePart,
    journal: journalPart,
    connection: connectionPart,
    dataplane: dataplanePart,
    names: containerNamesPart,
  },
  async open(
    { options, kernel, clock, log, teardown, parts },
    { node: { name: node }, journal, connection, dataplane, names },
  ) {
    const { client, fabric, recordsChanged } = connection;
    const peers = new PeerRegistrations({ node, clock, client, onChange: recordsChanged });
    teardown.add("policy memberships", () => peers.close());
    const pods = await NodePods.open(journal, (error) => log.warn({ error }, "store the labels of a pod"));
    const policies = new NodePolicies({
      node,
      kernel,
      clock,
      client,
      fabric,
      dataplane,
      labels: parts.earlier("containerLabels")[0] ?? withoutEngine,
      pods,
      podSource: parts.earlier("podSource")[0],
      learnedNames: () => parts.hooks.find((hooks) => hooks.learnedNames)?.learnedNames,
      peers,
      log,
    });
    policies.restore(teardown);
    // Other nodes admit a released address as its previous container until a server tells them otherwise.
    dataplane.ipam.holdQuarantines(() => {
      const { nodes, networks } = dataplane.view;
      if (client.state.connected || nodes.size <= 1) return [];
      const groups = policies.all
        .flatMap(peerGroupsOf)
        .filter(({ peer }) => peer.kind !== "pods" || options.cluster);
      return [...networks.values()].flatMap((network) =>
        groups.some((group) => isGroupNetwork(group, network)) ? network.name : [],
      );
    });
    return {
      value: policies,
      start: () => policies.start(teardown),
      admit: (endpoint) => policies.admit(endpoint),
      answers: {
        selected: async (json) =>
          (await import("./selected-containers.ts")).answerSelected(json, policies, names),
      },
      records: () => peers.records(),
      pending: () => policies.pending()?.replace(/^/, "its network policies: "),
      tenantProblems: ({ tenancy }) =>
        [
          ...policies.unreadable.map(({ name }) => ["policy-unreadable", name] as const),
          ...policies.refusedPolicies.values().map((name) => ["policies-outdated", name] as const),
        ].map(([code, entry]) => ({ tenant: tenancy.ofNetwork(entry.split("/")[0]), code, entry })),
      status: () => policies.components(),
    };
  },
});
