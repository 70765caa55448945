/** `heddle network show`: the settings of a network, the use of its pools, its policies and its containers. */
import type { ContainerList } from "../../api/index.ts";
import { FabricError } from "../../base/errors/index.ts";
import { ago } from "../../base/text/index.ts";
import { routedClientsOf } from "../../ipam/index.ts";
import { isAdvertised } from "../../overlay/index.ts";
import { type KubernetesPolicy, policyOf } from "../../policy/index.ts";
import { connect } from "../connection.ts";
import type { RemoteOptions } from "../options.ts";
import { print } from "../print.ts";
import { containerTable, fields, poolTable, sections, someOf } from "./address-tables.ts";
import { isOutline, showDenied, showLabels } from "./network.ts";

const reach = {
  isolated: "its containers reach each other and the outside",
  open: "its containers also reach other open networks",
  internal: "its containers reach only each other",
  shared: "isolated and open networks may connect to it, and it connects to none",
} as const;

export async function show(name: string, options: RemoteOptions): Promise<void> {
  const client = connect(options);
  const network = (await client.networks()).find((each) => each.name === name);
  if (!network)
    throw new FabricError(
      "IPAM_NETWORK_NOT_FOUND",
      `show network ${JSON.stringify(name)}: no such network; see \`heddle network ls\``,
    );
  if (isOutline(network))
    return print(options, network, () =>
      fields([
        ["network", name],
        ["isolation", network.policy],
        ["pools", network.pools.map(({ cidr }) => cidr).join(" ")],
      ]),
    );
  const [use, allPolicies, list] = await Promise.all([
    client.poolUse(name),
    client.json<readonly KubernetesPolicy[]>("GET", "/v1/heddle/policies"),
    client.json<ContainerList>("GET", `/v1/heddle/containers?network=${encodeURIComponent(name)}`),
  ]);
  const policies = allPolicies
    .map(policyOf)
    .flatMap((policy) => (policy.network === name ? [policy.name] : []));
  const nodes = [
    ...new Set(use.flatMap(({ byNode, statics }) => [...byNode, ...statics].map(({ node }) => node))),
  ].sort();
  print(options, { ...network, use, policies, nodes, ...list }, () =>
    sections(
      fields([
        ["network", name],
        ["created", ago(Date.now() - network.createdAtMs)],
        ["backend", network.backend],
        ["MTU", network.mtu ?? "automatic"],
        ["isolation", `${network.policy}: ${reach[network.policy]}`],
        ["separate", network.separate ? "yes" : "no"],
        ["in Docker", network.docker ? "on every host" : "no"],
        ...(network.swarm ? [["in Swarm", "yes"] as const] : []),
        ["routed clients", routedClientsOf(network)],
        ["denied", showDenied(network)],
        ...(network.allow ? [["allowed", network.allow.join(", ")] as const] : []),
        ["masquerade", network.masquerade ? "yes" : "no"],
        ["advertised", isAdvertised(network) ? "yes" : "no"],
        ["labels", showLabels(network.labels) ?? "none"],
        ["policies", someOf(policies) || "none"],
        ["nodes", someOf(nodes) || "none"],
      ]),
      poolTable(use),
      containerTable(list, "node"),
    ),
  );
}
