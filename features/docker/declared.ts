/** The declarations of Docker. */
import { askOperator, type ProblemDeclarations } from "../../base/problems/index.ts";

const lacksNetwork = {
  summary: (names: string) =>
    `Docker lacks network ${names} or has another one of that name, so no container can join it`,
  fix: askOperator,
};

export const declared = {
  tables: {
    ownDns: {
      family: "inet",
      name: "heddle_own_dns",
      holds: "a network, with its pools and its rules in the kernel",
    },
  } as const,
  problems: {
    /** Containers in Heddle's networks have labels that no Traefik can use. */
    "traefik-labels-unused": { forOwner: {} },
    /** The Docker Engine does not respond. */
    "docker-lost": { effect: "Docker does not respond, so the services of its containers may be outdated" },
    /** Docker cannot find the plugin. */
    "docker-plugin-missing": { effect: "Docker cannot start containers in the tenant's networks" },
    /** Docker lacks a network with the setting `docker` or `swarm`, because another network has its name, or the host cannot have it. Or stopped containers remember a removed one. */
    "docker-network-missing": { forOwner: lacksNetwork },
    /** Docker lacks a network with the setting `docker`, because one of Docker's own networks overlaps it. */
    "docker-subnet-taken": { explainedBy: ["host-address-range"], forOwner: lacksNetwork },
    /** Docker refuses to create or remove a network or the plugin that the agent manages. */
    "docker-network-refused": {
      explainedBy: ["docker-lost", "docker-plugin-missing"],
      forOwner: lacksNetwork,
    },
    /** Containers of Docker wait for the agent. */
    "docker-containers-waiting": {
      forOwner: {
        summary: (names) => `containers cannot start, and the agent retries (${names})`,
        fix: "if one has a published port, try another number; if the network is full, stop other containers; otherwise ask the operator",
      },
    },
    /** Containers lose names or traffic that they would have on one Docker host. */
    "docker-difference": { forOwner: {} },
    /** Containers in Heddle's networks use another resolver. */
    "docker-other-resolver": {
      isForDoctor: true,
      forOwner: {
        fix: "start them with `--dns 169.254.1.1`, or ask the operator to make Heddle the name server of Docker",
      },
    },
    /** Containers of macvlan or ipvlan networks cannot reach Heddle, which is the name server of their engine. */
    "docker-dns-unreachable": { isForDoctor: true },
    /** Policies cannot use the labels of a container of podman. */
    "podman-labels-unknown": { forOwner: {} },
    /** Containers of podman need its API socket, which does not respond. */
    "podman-socket-missing": { forOwner: { fix: "ask the operator to enable podman's socket" } },
    /** A container of podman cannot resolve some names, or does not use its own name servers. */
    "podman-names": { forOwner: {} },
  } satisfies ProblemDeclarations,
};
