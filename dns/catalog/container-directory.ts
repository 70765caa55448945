/**
 * The facts about containers that the catalog's names lack: who shares a name, where an address runs, and which names are
 * still on their way. A container sends its first packet before other nodes know it, so "no such name" needs this check.
 */
import type { Ip } from "../../base/addr/index.ts";

/** A container that has a name or an alias. */
export interface NameHolder {
  /** Twelve hexadecimal digits. */
  readonly id: string;
  /** False for an alias. */
  readonly isOwnName: boolean;
  /** Heddle has given it the name, which Docker does not know: `PROJECT-SERVICE`. */
  readonly isAdded?: boolean;
  /** It runs on this node. */
  readonly isLocal: boolean;
  /** False while its node is down; no name leads to it then. */
  readonly isUp: boolean;
  /** Its Compose project or its stack. */
  readonly project?: string | undefined;
  /** It is no container, and only keeps the name for its project. */
  readonly isClaim?: boolean;
  readonly address?: string | undefined;
  /** It shares the name with the other tasks of its Swarm service. */
  readonly isTask?: boolean;
  /** The name whose service address stands for that service. */
  readonly balancedAs?: string | undefined;
}

export interface AddressHost {
  readonly node: string;
  readonly zone: string;
  /** Absent for the address of the machine itself. */
  readonly network?: string | undefined;
}

export interface ContainerDirectory {
  /** Returns the known containers with this name. Never rejects. */
  holders(name: string, network: string): Promise<readonly NameHolder[]>;
  /** Returns the service addresses of a name, unless this client of the network can never reach them. Rejects while they are not ready. */
  stableAddresses?(name: string, network: string, client: Ip): Promise<readonly Ip[]>;
  /** Returns the node to which the address belongs, whether or not it is in use. */
  hostOf(ip: Ip): AddressHost | undefined;
  /**
   * Returns true if a container has this address, for which the catalog had no container. If its name is on its way, the
   * result waits for it. Rejects if the answer is unknown.
   * @param hasOwner the address has another name, such as that of a service, so only a starting container matters
   */
  isInUse(ip: Ip, hasOwner: boolean): Promise<boolean>;
  /**
   * Repeats a lookup that has found nothing, until it succeeds or the starting containers of the networks have their names.
   * @param isForeign is called only if there is a reason to wait, and ends the wait with true
   */
  whileStarting(
    name: string,
    networks: readonly string[],
    lookUp: () => Promise<readonly Ip[]>,
    isForeign?: () => Promise<boolean>,
  ): Promise<readonly Ip[]>;
  /** Resolves when `holders` includes the containers that are starting on this node, or after a short time. */
  localStarts(network: string): Promise<void>;
}
