/** The hooks by which parts take part in the session with a server. None is called before the phase `start`. */
import type { ControlClientOptions } from "../../../control/index.ts";
import type { ServiceRecord } from "../../../registry/index.ts";
import type { Answers } from "./questions.ts";

export interface ConnectionHooks {
  /** Returns records that the node publishes beside its registrations. Call `recordsChanged` after each change. */
  records?(): Iterable<ServiceRecord>;
  /** Answers questions of other nodes, by their `kind`. Released kinds stay, and no two parts share one. */
  readonly answers?: Answers;
  /** Keeps the node lease. One part has this hook. */
  readonly lease?: LeaseHooks;
}

interface LeaseHooks
  extends Required<
    Pick<
      ControlClientOptions,
      "knownNodeLease" | "inventory" | "onJoined" | "onRenewed" | "onEmptyBlocksWanted"
    >
  > {
  /** Returns true if the node can serve containers without a server. */
  worksAlone(): boolean;
}
