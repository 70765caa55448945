/** The declarations of Docker. */

import type { ErrorDeclarations } from "../../base/errors/index.ts";
import { fabricSettings } from "../../base/tenancy/index.ts";
import { problems } from "./problems.ts";
import { differenceProblems } from "./problems-differences.ts";
import { networkProblems } from "./problems-networks.ts";

export const declared = {
  keys: {
    "a container, with its address, names and labels": ["docker/", "endpoint-labels/", "endpoint-members/"],
    [fabricSettings]: ["image-requests/"],
  },
  tables: {
    ownDns: {
      family: "inet",
      name: "heddle_own_dns",
      holds: "a network, with its pools and its rules in the kernel",
    },
  } as const,
  problems: { ...problems, ...networkProblems, ...differenceProblems },
  /** The Docker plugin, the client of the Docker Engine, and the services that containers register. */
  errors: {
    /**
     * Docker created an endpoint with an address that Heddle did not allocate for this network, or that another
     * endpoint has.
     * Fix: Create the network with `--ipam-driver heddle`. If the agent's data directory was lost, recreate the
     * Docker network.
     */
    DOCKER_ADDRESS_INVALID: {},
    /**
     * `heddle docker install --dns` or its undo cannot edit the engine's daemon.json: the file is invalid, or the engine
     * has the same setting as a flag. Nothing was changed.
     * Fix: Correct the file, or move the flag `--dns` of dockerd into the file.
     */
    DOCKER_CONFIG_INVALID: {},
    /**
     * Docker created an endpoint that already exists with other addresses.
     * Fix: Disconnect the container from the network and connect it again.
     */
    DOCKER_ENDPOINT_EXISTS: {},
    /**
     * Docker uses an endpoint that this node does not know. The agent's data directory is new, or the agent removed
     * the endpoint because Docker did not list it.
     * Fix: Disconnect the container from the network and connect it again.
     */
    DOCKER_ENDPOINT_NOT_FOUND: {},
    /**
     * The Docker Engine returned an error, or a response that is too long or cannot be read. Networks, endpoints and
     * registrations stay, and the agent reads everything again after a moment.
     * Fix: If it persists, check the engine's log.
     */
    DOCKER_ENGINE_ANSWER: {},
    /**
     * A starting engine before Docker 29 starts all containers with a restart policy at once, and does not tell which one
     * requests an address. The agent refuses these starts and repeats them one by one, so that each container keeps its address.
     * Fix: Wait a few seconds; the agent starts the container.
     */
    DOCKER_ENGINE_STARTING: {},
    /**
     * The Docker Engine does not answer on its socket. Registrations stay, except for containers whose process has
     * ended. The agent removes no network or endpoint, because it cannot see which ones Docker still has.
     * Fix: Start the engine, or name its socket with `--docker`.
     */
    DOCKER_ENGINE_UNREACHABLE: {},
    /**
     * The plugin directory contains a `heddle.spec` that Heddle did not write.
     * Fix: Move it away, or install into another directory.
     */
    DOCKER_FILE_FOREIGN: {},
    /**
     * `--gateway` names an address that containers of the existing network may get. Routed networks need no gateway
     * in the pool.
     * Fix: Leave the option out.
     */
    DOCKER_GATEWAY_INVALID: {},
    /**
     * `heddle.spec` could not be read, written or removed. The message contains the reason.
     * Fix: Run the command as root, or use another `--plugin-dir`.
     */
    DOCKER_INSTALL_FAILED: {},
    /**
     * An entry in the agent's journal for Docker cannot be read.
     * Fix: Restore the agent's data directory. Without a backup, stop the containers of Docker's Heddle networks,
     * delete the entry in the message, and recreate the networks.
     */
    DOCKER_JOURNAL_INVALID: {},
    /**
     * The node has the maximum number of Docker pools, networks or endpoints (docs/reference/limits.md), or a
     * container has 254 interfaces.
     * Fix: Remove unused networks and containers.
     */
    DOCKER_LIMIT: {},
    /**
     * The Docker network cannot be created. The causes are:
     *
     * - its subnets do not come from Heddle's IPAM driver
     * - the fabric network exists, and its subnets are missing or different
     * - its options differ from those of the existing network
     * - its options and its subnets name two different networks
     * Fix: Use the option that the message names.
     */
    DOCKER_NETWORK_INVALID: {},
    /**
     * Docker uses a network that this node does not know, because the agent's data directory is new.
     * Fix: Recreate the Docker network.
     */
    DOCKER_NETWORK_NOT_FOUND: {},
    /**
     * A `heddle.` option of `docker network create -o` is unknown, has an invalid value, or contradicts
     * `--internal`. Or an option of Docker's own drivers restricts access in a way that Heddle cannot follow.
     * Fix: Correct the option; the message lists the valid ones.
     */
    DOCKER_OPTION_INVALID: {},
    /**
     * Docker requested a subnet that cannot be used. It overlaps a pool of the fabric, its range lies outside the
     * subnet, no subnet was named for an existing network, or no block is free.
     * Fix: Name a subnet with `--subnet`, as the message says.
     */
    DOCKER_POOL_INVALID: {},
    /**
     * Docker uses a pool that this node does not know, because the agent's data directory is new.
     * Fix: Recreate the Docker network.
     */
    DOCKER_POOL_NOT_FOUND: {},
    /**
     * The port cannot be published, because its protocol is not TCP, UDP or SCTP, the host lacks its address, the container
     * lacks that address family, or the container has too many ports.
     * Fix: Change the port as the message says.
     */
    DOCKER_PORT_INVALID: {},
    /**
     * The host port is published for another container, or a program on the host listens on it.
     * Fix: Choose another port with `-p`.
     */
    DOCKER_PORT_TAKEN: {},
    /**
     * The agent cannot listen on its socket for Docker.
     * Fix: If another agent uses the socket, stop that agent. If the path is not a socket, move it away.
     */
    DOCKER_SOCKET_IN_USE: {},
    /**
     * A call from the engine is not JSON or lacks a required field. The agent was killed during the call, and the engine
     * repeated it without its body. Otherwise the engine is older than 20.10, or another program uses the socket.
     * Fix: Repeat the command. If it fails again, upgrade the engine or stop that program.
     */
    DOCKER_UNDECODABLE: {},
    /**
     * Two ports of a container have the same service ID.
     * Fix: Give each port its own ID, or leave the IDs out: the defaults are unique.
     */
    REGISTRAR_ID_TAKEN: {},
    /**
     * A label or variable of a container is not valid for a service, or no address leads to the service. The message
     * names the cause. Only this service is left out.
     * Fix: Recreate the container with a corrected label, join it to a network of the fabric, or publish the port.
     */
    REGISTRAR_LABEL_INVALID: {},
    /**
     * A container has more services than the node accepts (docs/reference/limits.md).
     * Fix: Split the container.
     */
    REGISTRAR_LIMIT: {},
  } satisfies ErrorDeclarations,
};
