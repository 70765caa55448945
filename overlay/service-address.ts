/** Services with an address of their own: the input of the balancing table, and of the care for their tracked flows. */
import type { Cidr, Ip } from "../base/addr/index.ts";

export interface ServiceTarget {
  /** Identifies the instance within its service, on every node alike. */
  readonly key: string;
  /** At most one per family. */
  readonly addresses: readonly Ip[];
  /** Port of the service address, and port of the instance. See also `everyPort`. */
  readonly ports: readonly (readonly [port: number, reached: number])[];
  /** Share of the connections; at least 1. */
  readonly weight: number;
}

/** As both ports of a target: every port of the address leads to the same port of the instance. */
export const everyPort = 0;

/** Returns the port of the instance to which a port of the address leads. */
export function reachedPort({ ports }: Pick<ServiceTarget, "ports">, port: number): number | undefined {
  const [front, reached] = ports.find(([each]) => each === port || each === everyPort) ?? [];
  return front === everyPort ? port : reached;
}

export interface ServiceAddress {
  /** At most one per family. */
  readonly addresses: readonly Ip[];
  /** A client stays with its instance. */
  readonly isSticky: boolean;
  /** Healthy instances only. */
  readonly targets: readonly ServiceTarget[];
  /** Replaces `targets` and `isSticky` for the containers of these networks. */
  readonly byNetwork?: readonly NetworkTargets[];
  /** Present for public addresses, which are outside of the ranges. */
  readonly outside?: OutsideClients;
}

export interface NetworkTargets extends Pick<ServiceAddress, "isSticky" | "targets"> {
  readonly network: string;
}

export type OutsideClients =
  /** They reach these instances of this node, and so keep their address. Without one, they reach `targets`. */
  | { readonly kind: "local"; readonly targets: readonly ServiceTarget[] }
  /** Another program, such as kube-proxy, balances these ports for all clients. */
  | { readonly kind: "passed"; readonly ports: readonly number[] };

/** A change that the kernel's table has now. */
export interface BalancerChange {
  readonly ranges: readonly Cidr[];
  /** The whole table was written, so `services` has all services. */
  readonly isWhole: boolean;
  /** The previous form of the services that changed or disappeared. */
  readonly removed: readonly ServiceAddress[];
  readonly services: readonly ServiceAddress[];
}
