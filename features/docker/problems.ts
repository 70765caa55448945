/** Docker and podman. */

import { faultOfMessage } from "../../base/errors/index.ts";
import type { Counted, Listed, Maybe, Named, ProblemDeclarations } from "../../base/problems/index.ts";
import { byKind, ofFault } from "../../base/problems/index.ts";
import { count, shellWord, someOf } from "../../base/text/index.ts";

type Registered = Counted<"containers" | "registrations">;

/** Docker returns the driver's error within a text of its own, so the error's code chooses the fix. */
const startFixes = Object.entries({
  IPAM_POOL_EXHAUSTED: "stop containers, or add a pool with `heddle network update NAME --pool CIDR`",
  DOCKER_POOL_NOT_FOUND: "recreate the Docker network",
  DOCKER_NETWORK_NOT_FOUND: "recreate the Docker network",
});

type Waiting = Named<"name" | "error"> & Counted<"more">;

const waiting = ({ name, more }: Waiting) => (more > 0 ? `${name} and ${more} more` : name);

/** The cure for containers of macvlan and ipvlan networks, which cannot reach Heddle on their own host. */
export const lanFix = "start them with `--dns` and the name server of their LAN (`dns:` in Compose)";

export const problems = {
  /** Containers in Heddle's networks have labels that no Traefik can use. */
  "traefik-labels-unused": {
    forOwner: {},
    words: byKind({
      portless: ({ names, portSetting }: Listed<"names"> & Named<"portSetting">) => ({
        summary: `Traefik's Docker provider finds no port in Heddle's networks, and skips ${someOf(names)}`,
        fix: `add the label traefik.http.services.NAME.${portSetting}`,
      }),
      hidden: ({ names }: Listed<"names">) => ({
        summary: `Traefik's labels of ${someOf(names)} are not in the catalog, so Traefik answers 404`,
        fix: "add `docker-tags: traefik` to /etc/heddle/heddle.yaml and restart Heddle; if Traefik reads this engine itself, add the label heddle.ignore=true",
      }),
      swarm: ({ names, proxies }: Listed<"names" | "proxies">) => ({
        summary: `Traefik (${someOf(proxies)}) cannot route to ${someOf(names)}, because only Heddle's catalog has their addresses`,
        fix: "deploy Traefik in the network `host` with the provider consulcatalog, as the guide to Swarm shows",
      }),
      overlay: ({ names, proxies }: Listed<"names" | "proxies">) => ({
        summary: `Traefik (${someOf(proxies)}) reads only Heddle's catalog, so it answers 404 for ${someOf(names)}`,
        fix: "add one of Heddle's networks to these services",
      }),
      token: ({ names, proxies }: Listed<"names" | "proxies">) => ({
        summary: `Traefik (${someOf(proxies)}) has no token, so it answers 404 for ${someOf(names)}`,
        fix: "run `heddle acl token create --for traefik`, and give the token to Traefik as CONSUL_HTTP_TOKEN",
      }),
    }),
  },
  /** A Swarm's service has got no service address, so its name does not resolve. */
  "swarm-address-missing": {
    effect: "the names of some services do not resolve",
    words: ({ names }: Listed<"names">) => ({
      summary: `the names of ${someOf(names)} do not resolve, because no service address is free for them`,
      fix: "give services that need no stable address `endpoint_mode: dnsrr`",
    }),
  },
  /** A stack has a short name only in an overlay, and another stack has it in Heddle's network, so Docker may answer with either. */
  "swarm-name-ambiguous": {
    effect: "a short name may lead to another stack",
    words: ({ names }: Listed<"names">) => ({
      summary: `Docker may give services another stack's address for a name that their own stack has only in an overlay: ${someOf(names)}`,
      fix: "add Heddle's network to the service that has this name",
    }),
  },
  /** The Docker Engine does not respond. */
  "docker-lost": {
    effect: "Docker does not respond, so the services of its containers may be outdated",
    words: ({ socketPath, problem, ...registered }: Named<"socketPath"> & Maybe<"problem"> & Registered) => ({
      summary: `${socketPath} does not respond (${problem ?? "no response"}); still registered: ${countedContainers(registered)}`,
      fix: "start Docker",
    }),
  },
  /** Docker cannot find the plugin. */
  "docker-plugin-missing": {
    effect: "Docker cannot start containers in the tenant's networks",
    words: ({ reason }: Named<"reason">) => ({
      summary: `Docker cannot find the plugin (${reason})`,
      fix: "run `heddle docker install`",
    }),
  },
  /** Containers of Docker wait for the agent. */
  "docker-containers-waiting": {
    forOwner: {
      summary: (names) => `containers cannot start, and the agent retries (${names})`,
      fix: "if one has a published port, try another number; if the network is full, stop other containers; otherwise ask the operator",
    },
    words: byKind({
      failed: (first: Waiting) => {
        const message = `containers cannot start (${waiting(first)}), the agent retries: ${first.error}`;
        const [, fix] = startFixes.find(([errorCode]) => first.error.includes(`${errorCode}: `)) ?? [];
        return ofFault(
          "",
          "see the other rows of `heddle status`, and the log",
        )(faultOfMessage({ message, fix }));
      },
      unallocated: (first: Waiting) => ({
        summary: `containers wait for an address (${waiting(first)}); they start when the agent reaches a server`,
        fix: "see the row `server`",
      }),
    }),
  },
  /** Containers in Heddle's networks use another resolver. */
  "docker-other-resolver": {
    isForDoctor: true,
    forOwner: {
      fix: "start them with `--dns 169.254.1.1`, or ask the operator to make Heddle the name server of Docker",
    },
    words: (facts: { engine: "other" | "flag" | "pending" } & Listed<"names"> & Named<"dns">) => {
      const { engine, names, dns } = facts;
      const restart = "restart Docker, which restarts its containers";
      const fixes = {
        other: `run \`heddle docker install --dns\` and ${restart}; or start them with \`--dns ${dns}\``,
        flag: `make \`--dns ${dns}\` the first such flag of dockerd, and ${restart}`,
        pending: `${restart}, so that it reads its new DNS setting`,
      };
      // The setting that a running engine had before is not known.
      const cause =
        engine === "pending"
          ? "Docker has not restarted since its DNS was set, so containers may not"
          : "containers use another resolver than Heddle, and cannot";
      return { summary: `${cause} look up those of other hosts (${someOf(names)})`, fix: fixes[engine] };
    },
  },
  /** Containers of macvlan or ipvlan networks cannot reach Heddle, which is the name server of their engine. */
  "docker-dns-unreachable": {
    isForDoctor: true,
    words: ({ names }: Listed<"names">) => ({
      summary: `containers of macvlan or ipvlan networks cannot reach Heddle, the engine's name server (${someOf(names)})`,
      fix: lanFix,
    }),
  },
  /** Policies cannot use the labels of a container of podman. */
  "podman-labels-unknown": {
    forOwner: {},
    words: byKind({
      earlier: ({ names }: Listed<"names">) => ({
        summary: `policies ignore the labels of ${someOf(names)}, which started under an earlier release of Heddle`,
        fix: "restart these containers",
      }),
      failed: ({ names, failure }: Listed<"names"> & Named<"failure">) => ({
        summary: `podman did not report the labels of ${someOf(names)} (${JSON.stringify(failure)}), so policies that select by labels close them`,
        fix: "restart these containers; if that does not help, give their labels as in `--network NAME:app=web`, or with the CNI backend as in `CNI_ARGS=app=web podman …`",
      }),
    }),
  },
  /** Containers of podman need its API socket, which does not respond. */
  "podman-socket-missing": {
    forOwner: { fix: "ask the operator to enable podman's socket" },
    words: ({ loss, names }: { loss: "services" | "labels" | "updates" } & Listed<"names">) => {
      const effect = {
        services: `Heddle cannot register the services of ${someOf(names)}`,
        labels: `policies miss the labels of the containers in ${someOf(names)}`,
        updates: "its services may be outdated",
      }[loss];
      return {
        summary: `podman's socket does not respond, so ${effect}`,
        fix: "run `systemctl enable --now podman.socket`",
      };
    },
  },
  /** A container of podman cannot resolve some names, or does not use its own name servers. */
  "podman-names": {
    forOwner: {},
    words: byKind({
      ipv6: ({ names }: Listed<"names">) => ({
        summary: `no name resolves in ${someOf(names)}, because Heddle's name server needs IPv4`,
        fix: "add an IPv4 pool with `heddle network update NAME --pool CIDR`, and restart these containers",
      }),
      beside: (facts: Listed<"names"> & Named<"network" | "upstream" | "dns">) => ({
        summary: `names of Heddle or of podman's network ${facts.network} do not resolve in ${someOf(facts.names)}, because each has its own name server`,
        fix:
          facts.upstream === "other"
            ? `make Heddle the only upstream with \`podman network update --dns-add ${shellWord(facts.dns)} ${shellWord(facts.network)}\`, and restart these containers`
            : `recreate ${facts.network} with --disable-dns, or as a network of Heddle with --policy internal, which has names`,
      }),
      own: ({ names }: Listed<"names">) => ({
        summary: `Heddle's names do not resolve together with the --dns servers of ${someOf(names)}`,
        fix: "recreate these containers without --dns, and give those servers to the agent as `forward` or `upstream`",
      }),
    }),
  },
} satisfies ProblemDeclarations;

export function countedContainers({ containers, registrations }: Registered): string {
  return `${count(containers, "container")}, ${count(registrations, "service or name", "services and names")}`;
}

export function containerProblem({
  container,
  problem: message,
  fix,
}: Named<"container" | "problem"> & Maybe<"fix">) {
  const facts = { kind: "container", container, ...faultOfMessage({ message, fix }) } as const;
  return { code: "registration-unusable", facts } as const;
}
