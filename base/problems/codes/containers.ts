/** The addresses, names and services of containers. */
import { count, formatNumber, shellWord, someOf } from "../../text/index.ts";
import type { ProblemDeclarations } from "../declaration.ts";
import type { Counted, Flags, Listed, Named } from "../wording.ts";
import { byKind, losesPackets, nodesNamed, ofFault } from "../wording.ts";

export const cutOffCause =
  "as the node lost its data directory, the address has another owner, or a tenant's network is gone";

type Upstream = Named<"server" | "kind"> &
  Listed<"zones"> &
  Flags<"isStub" | "hasOther" | "isUpstreamGiven" | "hasDocker">;

type FullPools = Named<"network"> &
  Listed<"cidrs" | "nodes"> &
  Record<"used" | "size" | "quarantined", bigint>;

export const containerProblems = {
  /** All pools of a network and family are used up, or a node gets no block. */
  "pool-full": {
    forOwner: {},
    words: byKind({
      node: ({ network, pools }: Named<"network"> & Listed<"pools">) => ({
        summary: `no container can join network "${network}" on this node: ${pools.length === 1 ? `pool ${pools[0]} is full` : `pools ${pools.join(", ")} are full`}`,
        fix: `stop containers, or add a pool with \`heddle network update ${shellWord(network)} --pool CIDR\``,
      }),
      fabric: ({ network, cidrs, nodes, used, size, quarantined }: FullPools) => {
        const full = `${cidrs.length === 1 ? "pool" : "pools"} ${cidrs.join(", ")} of network ${network} ${cidrs.length === 1 ? "is" : "are"}`;
        const held = quarantined > 0n ? `, ${formatNumber(quarantined)} in quarantine` : "";
        const use = `${formatNumber(used)} of ${formatNumber(size)} addresses are in use${held}`;
        const effect = nodes.length > 0 ? `, and no block is left for ${nodesNamed(nodes)}` : "";
        const other = held === "" ? "stop containers" : "wait until the quarantine ends";
        return {
          summary: `${full} full: ${use}${effect}`,
          fix: `add a pool with \`heddle network update ${shellWord(network)} --pool CIDR\`, or ${other}`,
        };
      },
    }),
  },
  /** Containers still run in a network that was removed by force. */
  "network-removed": ({ leases }: { leases: readonly Named<"network">[] }) => ({
    summary: `containers still have ${count(leases.length, "address")} of a removed network (${someOf([...new Set(leases.map(({ network }) => network))])})`,
    fix: "remove the containers that `heddle ipam show` lists in that network",
  }),
  /** Running containers have lost their interfaces. */
  "containers-cut-off": {
    forOwner: {
      summary: (names) => `running containers have lost their interfaces (${names})`,
      fix: "recreate these containers",
    },
    words: ({ endpoints }: Listed<"endpoints">) => ({
      summary: `removed ${count(endpoints.length, "interface")} (${someOf(endpoints)}), ${cutOffCause}`,
      fix: "recreate each container that `heddle status --json` lists",
    }),
  },
  /** The journal cannot take a new container. */
  "cni-unavailable": {
    explainedBy: ["host-disk"],
    effect: "new containers get no address",
    words: ({ error }: Named<"error">) => ({
      summary: `no container can be added: ${error}`,
      fix: "make room on the disk of the agent's data directory",
    }),
  },
  /** The agent's DNS does not serve containers. */
  "dns-not-for-containers": {
    effect: "containers resolve no names",
    words: ofFault("not for containers: ", "see the rows `server` and `overlay`"),
  },
  /** The upstream name server forwards queries back to the agent. */
  "dns-loop": {
    effect: "containers may not resolve names outside of the fabric",
    words: ({ server }: { server: string | undefined }) => ({
      summary: `other names fail: ${server} forwards them back to this server`,
      fix: "give that server another name server, or start the agent with --upstream",
    }),
  },
  /** An upstream name server is silent, or returns only errors. */
  "dns-upstream-failing": {
    explainedBy: losesPackets,
    isForDoctor: true,
    words: ({ server, kind, zones, isStub, hasOther, isUpstreamGiven, hasDocker }: Upstream) => {
      const isDefault = zones.includes("");
      const fault = kind === "silent" ? "does not answer" : "answers only with errors";
      const names = isDefault ? "outside names" : `names below ${someOf(zones)}`;
      const effect = hasOther ? `${names} depend on the remaining servers` : `${names} do not resolve`;
      const option = isDefault ? "--upstream" : "--forward";
      const source = isStub
        ? "the keys of its stub zone"
        : isDefault && !isUpstreamGiven
          ? `/etc/resolv.conf${hasDocker ? ', or in "dns" of Docker\'s daemon.json' : ""}`
          : `${option} and restart the agent`;
      return {
        summary: `name server ${server} ${fault}, so ${effect}`,
        fix: `repair that server or the network to it; if it is retired, replace it in ${source}`,
      };
    },
  },
  /** ACLs hide all services from the agent's DNS. */
  "names-hidden": ofFault("DNS returns no service: "),
  /** The node's services and checks have not reached the servers, or the servers refuse a service. */
  "catalog-not-synced": {
    forOwner: {},
    words: byKind({
      unsent: ofFault("changes to this node's services and checks have not reached the servers: "),
      refused: ofFault(
        ({ services }: Counted<"services">) =>
          `the servers refuse ${count(services, "service")} of this node: `,
      ),
      service: ofFault("", "register it again"),
    }),
  },
  /** A service or a check of the journal, of a file or of a container cannot be registered. */
  "registration-unusable": {
    forOwner: {},
    words: byKind({
      file: ofFault(
        ({ total }: Counted<"total">) => `${count(total, "problem")}, first: `,
        "correct that file",
      ),
      journal: ({ services, checks }: Listed<"services" | "checks">) => {
        const [first, ...more] = [
          ...services.map((id) => `service ${JSON.stringify(id)}`),
          ...checks.map((id) => `check ${JSON.stringify(id)}`),
        ];
        const entries = more.length > 0 ? `${first} and ${more.length} more` : first;
        return {
          summary: `restore ${entries}: the journal entry is damaged or nested too deeply`,
          fix: "register it again or deregister it",
        };
      },
      container: ofFault(({ container }: Named<"container">) => `${container}: `, "correct that container"),
      ownContainer: ofFault(
        ({ name, summary }: Named<"name" | "summary">) =>
          summary.includes(`container ${name}`) ? "" : `container ${name}: `,
        "correct that container",
      ),
      further: ({ further }: Counted<"further">) => ({
        summary: `containers have ${count(further, "further problem")}`,
        fix: "see the log",
      }),
      limit: ({ leftOut }: Counted<"leftOut">) => ({
        summary: `${count(leftOut, "container is", "containers are")} beyond the limit, and not registered`,
        fix: "move containers to other hosts",
      }),
    }),
  },
  /** A port that Heddle publishes is also that of a container on one of Docker's bridges, or of a program of the host. */
  "port-published-twice": {
    forOwner: {
      summary: (names) =>
        `something else on the host also has a published port, and may get its connections (${names})`,
      fix: "publish another port",
    },
    words: byKind({
      service: ({ id, port, tenant }: Named<"id" | "tenant"> & Counted<"port">) => ({
        summary: `service ${JSON.stringify(id)} of the operator has the host's port ${port}, which leads to a container of tenant ${tenant}`,
        fix: "register it again through the API, which gives it to that tenant, or give one of the two another port",
      }),
      rivals: ({ owners, ports }: Named<"owners"> & Listed<"ports">) => ({
        summary: `${owners} both have the host's port ${someOf(ports)}, and only one gets its connections`,
        fix: "stop one of them, or give it another port",
      }),
    }),
  },
  /** Policies of Kubernetes are not enforced for some pods or connections. */
  "pods-unprotected": byKind({
    unwatched: ({ pods, hasClusterPolicies }: Counted<"pods"> & Flags<"hasClusterPolicies">) => ({
      summary: `Heddle does not enforce Kubernetes' NetworkPolicy for ${count(pods, "pod")} of this node`,
      fix: `to enforce it, start ${hasClusterPolicies ? "this agent" : "the servers and agents"} with --kubernetes NAME`,
    }),
    ipvs: () => ({
      summary: "connections to Services bypass policies, as kube-proxy uses IPVS",
      fix: "set its mode to nftables or iptables, and delete the link kube-ipvs0",
    }),
  }),
} satisfies ProblemDeclarations;
