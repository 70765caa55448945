/** The networks that agents keep in Docker. */

import type { Flags, Listed, Maybe, Named, ProblemDeclarations } from "../../base/problems/index.ts";
import { askOperator, byKind } from "../../base/problems/index.ts";
import { shellWord, someOf } from "../../base/text/index.ts";

const lacksNetwork = {
  summary: (names: string) =>
    `Docker lacks network ${names} or has another one of that name, so no container can join it`,
  fix: askOperator,
};

type Refusal = Named<"verb" | "network" | "error"> & { readonly part: "local" | "swarm" | "plugin" };

type OtherNetwork = Named<"id"> & Maybe<"name"> & Flags<"isDefaultBridge" | "isOfSwarm">;

export const networkProblems = {
  /** Docker lacks a network with the setting `docker` or `swarm`, because another network has its name, or the host cannot have it. Or stopped containers remember a removed one. */
  "docker-network-missing": {
    forOwner: lacksNetwork,
    words: byKind({
      nameTaken: ({ name, isOfSwarm }: Named<"name"> & Flags<"isOfSwarm">) => ({
        summary: `Docker has another network named "${name}", whose containers are not in Heddle's network of that name`,
        fix: isOfSwarm
          ? `run \`heddle network update ${shellWord(name)} --no-docker\`, and create a network with another name`
          : `disconnect or remove its containers, and run \`docker network rm ${shellWord(name)}\``,
      }),
      outdated: ({ name, users }: Named<"name"> & Listed<"users">) => ({
        summary: `the Docker network "${name}" is left from an earlier network or an earlier installation, and has containers: ${someOf(users)}`,
        fix: "remove these containers with `docker rm -f`; the agent then replaces the network",
      }),
      noIpv4: ({ name, since }: { name: string; since: number | undefined }) => ({
        summary: `network "${name}" is not in Docker, because it has no IPv4 pool, and ${since ? `Docker needs one before version ${since}` : "this kernel has no IPv6"}`,
        fix: `add one with \`heddle network update ${shellWord(name)} --pool CIDR\``,
      }),
      stranded: ({ name, names }: Named<"name"> & Listed<"names">) => ({
        summary: `stopped containers cannot start, because their Docker network "${name}" was removed and created again: ${someOf(names)}`,
        fix: `remove or recreate them, as with \`docker compose up -d --force-recreate\`; a container without aliases only needs \`docker network connect ${shellWord(name)} CONTAINER\``,
      }),
      swarmHas: ({ name, driver, setting }: Named<"name" | "driver" | "setting">) => ({
        summary: `network "${name}" is not in Docker, because this host's Swarm has a network of that name, of the driver ${driver}`,
        fix: `run \`heddle network update ${shellWord(name)} --no-${setting}\`, and create a network with another name`,
      }),
      silent: ({ name, reason }: Named<"name" | "reason">) => ({
        summary: `network "${name}" is not in Docker, because no manager tells whether the Swarm has that name (${reason})`,
        fix: "start Docker and Heddle on the Swarm's managers; the agent keeps asking",
      }),
      unmanaged: ({ name }: Named<"name">) => ({
        summary: `network "${name}" is not in this host's Swarm, because none of its managers runs Heddle`,
        fix: "run `heddle join` on every manager, or `docker swarm leave` here if the managers have left this Swarm",
      }),
      swarmFailed: ({ failure }: Named<"failure">) => ({
        summary: `this host gets no task, because Docker's Swarm mode has failed here: ${failure}`,
        fix: "remove that cause, which Docker's log explains, and restart Docker",
      }),
      local: ({ name, local }: Named<"name" | "local">) => ({
        summary: `Swarm's tasks cannot use network "${name}" on this host, because Docker has a local network named "${local}"`,
        fix: `remove its containers, and run \`docker network rm ${shellWord(local)}\` unless the agent does`,
      }),
      earlier: ({ name, of, users }: { name: string; of: "containers" | "services" } & Listed<"users">) => ({
        summary: `the Swarm's network "${name}" is left from an earlier network, and has ${of}: ${someOf(users)}`,
        fix: "remove its services with `docker service rm`, and its other containers; the agent then replaces the network",
      }),
      managers: ({ names }: Listed<"names">) => ({
        summary: `Swarm starts no task in Heddle's networks while a manager without the plugin leads it: ${someOf(names)}`,
        fix: "run `heddle join` on every manager",
      }),
    }),
  },
  /** Docker lacks a network with the setting `docker`, because one of Docker's own networks overlaps it. */
  "docker-subnet-taken": {
    explainedBy: ["host-address-range"],
    forOwner: lacksNetwork,
    words: ({ name, clash, other }: Named<"name" | "clash"> & { other: OtherNetwork }) => ({
      summary: `network "${name}" is not in Docker, because it overlaps ${clash} of the Docker network "${other.name}"`,
      fix: other.isDefaultBridge
        ? "move Docker's default bridge with `bip` in /etc/docker/daemon.json, and restart Docker"
        : other.isOfSwarm
          ? `create a network with another pool, because "${other.name}" belongs to the Swarm`
          : `disconnect or remove that network's containers, and run \`docker network rm ${shellWord(other.name ?? other.id)}\``,
    }),
  },
  /** Docker refuses to create or remove a network or the plugin that the agent manages. */
  "docker-network-refused": {
    explainedBy: ["docker-lost", "docker-plugin-missing"],
    forOwner: lacksNetwork,
    words: (refusal: Refusal) => ({
      summary: `${refusal.verb} "${refusal.network}": ${refusal.error}`,
      fix: `${refusalFix(refusal)}; the agent keeps trying`,
    }),
  },
} satisfies ProblemDeclarations;

function refusalFix({ verb, network, part }: Refusal): string {
  // Swarm names only the ID of a task, also for a single container.
  if (verb === "remove" && part === "swarm") return "remove that network's containers on all nodes";
  if (part !== "local") return "remove that cause";
  return verb === "remove"
    ? "restart Docker"
    : `remove that cause, or run \`heddle network update ${shellWord(network)} --no-docker\``;
}
