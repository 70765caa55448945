/** Differences from one plain Docker host. */

import type { Flags, Listed, Named, ProblemDeclarations } from "../../base/problems/index.ts";
import { someOf } from "../../base/text/index.ts";

export const acceptLabel = "heddle.accept";

const nameNetwork =
  "add `driver_opts: { heddle.network: NAME }` to the file's network, use that network's subnet, and run `docker compose down` and `up`";

type Circumstances = Named<"dockerVersion"> & Flags<"hasTasks">;

export type DifferenceKind = keyof ReturnType<typeof differences>;

type Difference = Circumstances & { readonly kind: DifferenceKind };

export const differenceProblems = {
  /** Containers lose names or traffic that they would have on one Docker host. */
  "docker-difference": {
    forOwner: {},
    words: ({ id, names, ...difference }: Difference & Named<"id"> & Listed<"names">) => {
      const { what, cure } = differenceWords(difference);
      return {
        summary: `${what}: ${someOf(names)}`,
        fix: `${cure}, or accept this with the label \`${acceptLabel}=${id}\``,
      };
    },
  },
} satisfies ProblemDeclarations;

/** Also returns the words of the differences that are only remarks. */
export function differenceWords(difference: Difference): Named<"what" | "cure"> {
  return differences(difference)[difference.kind];
}

function differences({ dockerVersion, hasTasks }: Circumstances) {
  // The agent replaces a Docker network only while it is empty, and Swarm replaces a removed task at once.
  const drain = hasTasks ? " (drain this node for Swarm's tasks)" : "";
  const addIpv6 = `run \`heddle network update NAME --ipv6\`, remove the network's containers${drain}, run \`heddle wait\`, and create them again; recreate a network that you made by hand with that subnet`;
  return {
    "foreign-network": {
      what: "containers may be in another project's network, which Compose chose by the subnet alone",
      cure: nameNetwork,
    },
    "unnamed-network": {
      what: "Compose chose the network of containers by the subnet alone",
      cure: nameNetwork,
    },
    "mapped-hostname": {
      what: `Docker ${dockerVersion} gives a container's own host name an address that begins with ::ffff:`,
      cure: "upgrade Docker to 29.1 or later",
    },
    "local-replicas": {
      what: "the name of a service leads only to this host's containers",
      cure: "look up PROJECT-SERVICE to get all",
    },
    "public-name": {
      what: "containers get other containers for a name that also exists in a public domain",
      cure: "if they mean the public name, rename the service or give its address in `extra_hosts`",
    },
    "ipv6-only": {
      what: "containers without IPv4 cannot reach Heddle's name server, and miss the names of other hosts",
      cure: "add an IPv4 pool with `heddle network update NAME --pool CIDR` and recreate the Docker network with IPv4 and that subnet",
    },
    "interface-name": {
      what: "containers lack the interface name that they ask for",
      cure: "restart them on Docker 29.7.2 or later",
    },
    "own-dns": {
      what: "containers miss names or get those of other projects, because the agent cannot take their queries before Docker",
      cure: "let the agent see the host's processes, as with `pid: host`, or remove the cause in its log",
    },
    "host-gateway": {
      what: "`host-gateway` leads only to the ports of this host",
      cure: "call the services of other hosts by their names, and remove `host-gateway`",
    },
    "outgoing-address": {
      what: "containers connect to the outside from another address than their network's option names",
      cure: "remove the option if the host's own address will do, give these containers a fixed address with `heddle route add`, or move them to one of Docker's bridges",
    },
    "ignored-option": {
      what: "options of Docker's bridge driver have no effect on containers",
      cure: "remove the option, and check the firewall rules and scripts that rely on it",
    },
    "docker-port": {
      what: "`docker port` omits published ports",
      cure: "look them up with `heddle status --json`",
    },
    "ipv6-clients": {
      what: "the published ports of containers without IPv6 do not answer at the host's IPv6 addresses",
      cure: `publish the port on \`0.0.0.0\` if IPv4 is enough, or ${addIpv6}`,
    },
    "ipv6-port": {
      what: "containers without IPv6 name an IPv6 address for a port, which is closed, and will not start again",
      cure: `remove that port, or ${addIpv6}`,
    },
  };
}
