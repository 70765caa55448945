/**
 * Chooses the reverse name of a container. It belongs to no other container, and leads the same client back to the address.
 * The first of three forms that does so applies: the container's own name, its short ID, and its address as a name.
 *
 * The last two forms are always valid host names (RFC 1123), because Java builds URIs from them and refuses an underscore.
 */
import { type Ip, ipToBytes } from "../../base/addr/index.ts";
import type { ReverseTarget } from "../catalog/catalog-reader.ts";
import type { ContainerDirectory, NameHolder } from "../catalog/container-directory.ts";
import { addressDigits } from "../naming/records.ts";
import { isPlainName } from "../wire/name.ts";
import type { DockerClient } from "./neighbours.ts";

export interface NamingFacts {
  readonly containers?: ContainerDirectory | undefined;
  readonly dockerClient: DockerClient | undefined;
  readonly datacenter: string;
  readonly domain: string;
  /** Receives the reason why a container's own name is not used. */
  readonly onIgnored?: ((reason: string) => void) | undefined;
}

export interface ReverseName {
  readonly name: string;
  /** The client is a Docker container in the same network, so Docker would give it this one name. */
  readonly isForDocker: boolean;
}

/** As in `java.net.URI`, the last label begins with a letter. */
const hostName = /^([a-z\d]([a-z\d-]*[a-z\d])?\.)*[a-z]([a-z\d-]*[a-z\d])?$/i;

export async function reverseNameOf(
  ip: Ip,
  { name: nameAndNetwork, id = "" }: Extract<ReverseTarget, { kind: "container" }>,
  facts: NamingFacts,
): Promise<ReverseName> {
  const { containers, dockerClient, datacenter, domain, onIgnored } = facts;
  const dot = nameAndNetwork.lastIndexOf(".");
  const name = nameAndNetwork.slice(0, dot);
  const network = nameAndNetwork.slice(dot + 1).replaceAll("%2e", ".");
  const inDocker = dockerClient?.networks?.find((each) => each.name.toLowerCase() === network)?.dockerName;
  const isForDocker = inDocker !== undefined;
  const byAddress = { name: addressName(ip, facts), isForDocker };
  // Such a network has no full names.
  if (!isForDocker && network.includes(".")) return byAddress;
  const suffix = inDocker ?? `${network}.docker.${datacenter}.${domain}`;

  // Docker's resolver already answers for a local container that the catalog lacks.
  if (isForDocker) await containers?.localStarts(network);
  const holders = (await containers?.holders(name, network)) ?? [];
  const obstacle = isPlainName(`${name}.${suffix}`)
    ? obstacleOf(name, id, holders, isForDocker ? dockerClient : undefined)
    : "is too long for DNS";
  if (obstacle === undefined) return { name: `${name}.${suffix}`, isForDocker };
  onIgnored?.(`the container's own name ${JSON.stringify(name)} ${obstacle}`);

  if (!(await containers?.holders(id, network))?.some(({ isUp }) => isUp)) return byAddress;
  const valid = (isForDocker ? [suffix, network] : [suffix]).find((each) => hostName.test(each));
  if (valid !== undefined) return { name: `${id}.${valid}`, isForDocker };
  return isForDocker ? { name: id, isForDocker } : byAddress;
}

/** Returns the name that encodes the address, which every client can resolve, even without a server. */
export function addressName(ip: Ip, { datacenter, domain }: NamingFacts): string {
  return `${addressDigits(ipToBytes(ip))}.addr.${datacenter}.${domain}`;
}

/** Returns the reason why the own name of the container `id` cannot be its reverse name for this client. */
function obstacleOf(
  name: string,
  id: string,
  holders: readonly NameHolder[],
  client: DockerClient | undefined,
): string | undefined {
  const self = holders.find((each) => each.id === id);
  if (self?.isUp === false) return "does not resolve while its node is down";
  const others = holders.filter((each) => each.id !== id && each.isUp);
  if (others.some(({ isOwnName }) => isOwnName)) return "is also that of another container";
  if (!client) return undefined;
  const isOfProject = (holder?: NameHolder) =>
    client.project !== undefined && holder?.project === client.project;
  const isHidden =
    client.links?.some(({ alias }) => alias === name) ||
    (!self?.isLocal && others.some(({ isLocal, isClaim }) => isLocal && !isClaim)) ||
    (!isOfProject(self) && others.some(isOfProject));
  return isHidden ? "leads this client to another container" : undefined;
}
