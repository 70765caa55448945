/** The hooks by which parts take part in the checks of the host. Parts that have one precede the part `host`. */
import type { Cidr } from "../../../base/addr/index.ts";
import type { HostUses } from "../../../host/index.ts";

export interface HostHooks {
  /**
   * Returns the traffic that the host's firewall must let pass for this part. It is polled, so it must be cheap. A change
   * starts the checks again. The polling may outlast the part's cleanup, so it must not need what that closes.
   */
  hostUses?(): Partial<HostUses>;
  /** Receives the ranges of `routeExits` that a firewall blocks, after each run of the checks. */
  exitsBlocked?(ranges: readonly Cidr[]): void;
  /** The probes of the containers' way through this host. At most one part has this hook. */
  readonly hostProbes?: {
    readonly findings: NonNullable<HostUses["probes"]>;
    onChange(listener: () => void): unknown;
  };
}
