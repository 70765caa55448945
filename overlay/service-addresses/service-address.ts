/** Services with an address of their own: the input of the balancing table. */
import type { Ip } from "../../base/addr/index.ts";

export interface ServiceTarget {
  /** Identifies the instance within its service, on every node alike. */
  readonly key: string;
  /** At most one per family. */
  readonly addresses: readonly Ip[];
  /** Port of the service address, and port of the instance. */
  readonly ports: readonly (readonly [port: number, reached: number])[];
  /** Share of the connections; at least 1. */
  readonly weight: number;
}

export interface ServiceAddress {
  /** At most one per family. */
  readonly addresses: readonly Ip[];
  /** A client stays with its instance. */
  readonly isSticky: boolean;
  /** Healthy instances only. */
  readonly targets: readonly ServiceTarget[];
}
