/** The events that a session passes to its server, and the errors with which it ends by itself. */
import { FabricError } from "../../../base/errors/index.ts";

export type SessionEvent =
  | { readonly kind: "joined"; readonly node: string; readonly epoch: number }
  | { readonly kind: "left"; readonly node: string; readonly error: FabricError | undefined }
  | { readonly kind: "failed"; readonly node: string; readonly action: string; readonly error: unknown };

export interface ReceivedReport {
  readonly node: string;
  /** As the agent sent it; only its size is checked. */
  readonly json: string;
  /** The report is current while this lease of its session keeps the node alive. */
  readonly liveness: { readonly lease: string | undefined; readonly isEnded?: boolean };
}

export function silent(what: string): FabricError {
  return new FabricError(
    "CONTROL_TIMEOUT",
    `keep session: no ${what} from the agent in time; the agent reconnects automatically`,
  );
}

export function broken(what: string): FabricError {
  return new FabricError("CONTROL_PROTOCOL", `read session: the agent sent ${what}`, {
    fix: "install the same release on agent and server",
  });
}
