/**
 * The address and port at which other nodes reach a port of a container. Pure.
 *
 * That is the container's own address in the fabric, else the one on which Docker published the port on the node. A port
 * without either is unreachable, which is reported. So is a port on an address that every host has, such as loopback,
 * because other nodes would reach a program of their own there.
 */
import { FabricError } from "../../../base/errors/index.ts";
import { invalid } from "./checks.ts";
import type { Attachment, ContainerFacts, Port } from "./facts.ts";
import type { Fields } from "./fields.ts";

export interface Place {
  /** Empty for the node's address. */
  readonly address: string;
  readonly port: number;
  readonly attachment?: Attachment;
  /** The other networks of the container, whose clients reach it at its addresses there. */
  readonly further?: readonly Attachment[];
}

/**
 * @param isConfined the service is offered in one network only
 * @throws REGISTRAR_LABEL_INVALID
 */
export function placeOf(
  facts: ContainerFacts,
  fields: Fields,
  port: Port | undefined,
  isConfined: boolean,
): Place {
  const requested = fields.get("network");
  const attachment = facts.attachments.find(
    ({ network }) => requested === undefined || network === requested,
  );
  const [address] = attachment?.addresses ?? [];
  const further = isConfined
    ? []
    : facts.attachments.filter(({ network }) => network !== attachment?.network);
  if (attachment && address) return { address, port: port?.number ?? 0, attachment, further };
  if (requested !== undefined)
    throw invalid("network", requested, "the container has no address in this network of the fabric");
  if (port && facts.onHostNetwork) return { address: "", port: port.number };
  const bindings = facts.published.filter((each) => port && showPort(each) === showPort(port));
  const shared = bindings.find(({ isHostOnly }) => !isHostOnly);
  if (shared) return { address: shared.hostAddress, port: shared.hostPort };
  const how = bindings[0]
    ? `published only on ${bindings[0].hostAddress}, which other hosts cannot reach`
    : "not published";
  const what = port ? `port ${showPort(port)} is ${how}` : "it publishes no port";
  throw new FabricError(
    "REGISTRAR_LABEL_INVALID",
    `register container ${facts.name}: it has no address in the fabric and ${what}`,
    { fix: reachFix(facts) },
  );
}

/** Returns the port at the address of `place` that leads to a further port of the container. */
export function outerPort(
  facts: ContainerFacts,
  place: Place,
  port: Port,
  nodeAddress: string,
): number | undefined {
  if (place.attachment || facts.onHostNetwork) return port.number;
  const addresses = ["", place.address || nodeAddress];
  return facts.published.find(
    (each) => showPort(each) === showPort(port) && addresses.includes(each.hostAddress),
  )?.hostPort;
}

/** Docker refuses both for a container that shares the network of another. */
export function reachFix({ networkOwner }: ContainerFacts): string {
  return `connect ${networkOwner?.name ?? "it"} to a Heddle network, or publish the port on the node's address`;
}

/** Gives a container the addresses and ports of the container whose network it shares. */
export function inSharedNetwork(facts: ContainerFacts): ContainerFacts {
  if (!facts.networkOwner) return facts;
  const { attachments, published, onHostNetwork } = facts.networkOwner;
  return { ...facts, attachments, published, onHostNetwork };
}

/**
 * A container stays in the network namespace that it joined at its start, which loses its links when its owner stops.
 * @throws REGISTRAR_LABEL_INVALID
 */
export function assertHasNetwork({ name, startedMs, sharesNetworkOf, networkOwner }: ContainerFacts): void {
  if (sharesNetworkOf === undefined || (networkOwner && networkOwner.startedMs <= startedMs)) return;
  throw new FabricError(
    "REGISTRAR_LABEL_INVALID",
    `register container ${name}: the container whose network it shares has stopped since`,
    { fix: "restart it after that container" },
  );
}

export function showPort({ number, protocol }: Port): string {
  return `${number}/${protocol}`;
}
