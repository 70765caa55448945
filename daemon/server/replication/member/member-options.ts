/** The settings with which a server founds, joins or opens its member of etcd. */
import type { Ip } from "../../../../base/addr/index.ts";
import type { Clock } from "../../../../base/clock/index.ts";
import type { MemberLimits } from "./limits.ts";

export interface MemberOptions {
  /** A directory for this member alone; `purgeEtcd` deletes it. */
  readonly directory: string;
  /** The server's name. A member keeps the name with which it has joined. */
  readonly name: string;
  /** The address of this host on which etcd listens. It may differ from start to start. */
  readonly address: Ip;
  /** The server's `--public-address`. It does not change the address of a member that exists. */
  readonly configuredAddress?: Ip | undefined;
  /** Called before the member takes another public address than `configuredAddress`. */
  readonly onPublicAddress?: (address: Ip) => void;
  /** The server's port for agents. */
  readonly controlPort?: number | undefined;
  /** Returns the address now, which the member then follows; undefined while the host lacks it. */
  readonly currentAddress?: () => Ip | undefined;
  /** The setting that fixes the address, for the advice when the host loses it. */
  readonly fixedBy?: string | undefined;
  /** Called with the addresses of the other members that are not behind NAT, when they may have changed. */
  readonly onOthers?: (addresses: readonly Ip[]) => void;
  readonly clock: Clock;
  /** Called after each change that this server has made, with a text for the log. */
  readonly onStep?: (step: string) => void;
  /** Paths to try instead of the package's and those of PATH. */
  readonly programs?: readonly string[];
  readonly limits?: Partial<MemberLimits>;
}
