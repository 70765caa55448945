/**
 * A part of the agent. process/part.ts describes the life cycle; for the agent the phases mean:
 *
 * - `open`: the journal and the cached views can be read. No server is contacted, and the kernel stays unchanged.
 * - `start`: all ports are bound, and a server was reached or the agent works without one. The first pass of the
 *   reconciler follows this phase.
 * - `serve`: the kernel has the desired state, so containers may be attached.
 */
import type { ApiHandler, LocalBackend } from "../../api/index.ts";
import type { ContainerExec } from "../../health/index.ts";
import type { Kernel } from "../../kernel/index.ts";
import type { DeclaredTable, KernelFailure } from "../../overlay/index.ts";
import type { AttachRequest, PodmanSettings } from "../../plugins/index.ts";
import type { Store } from "../../store/index.ts";
import type { HostPort } from "../process/host-port.ts";
import type { AgentOptions } from "../process/options.ts";
import type { Needs, Part, PartDefinition, ProcessContext } from "../process/part.ts";
import type { LocalServer } from "../server/local-server.ts";
import type { ConnectionHooks } from "./connection/hooks.ts";
import type { DataplaneHooks } from "./dataplane/hooks.ts";
import type { DnsHooks } from "./dns/hooks.ts";
import type { HostHooks } from "./host/hooks.ts";
import type { TenantHooks } from "./tenants/hooks.ts";

export interface AgentContext extends ProcessContext {
  readonly options: AgentOptions;
  readonly kernel: Kernel;
  /** All of Heddle's nftables tables, whether or not they exist. */
  readonly tables: readonly DeclaredTable[];
  /** Present with `heddle up`. Only `ownServerPart` calls it, and has the server as its value. */
  readonly startServer: (() => Promise<LocalServer>) | undefined;
}

export interface AgentHooks extends DataplaneHooks, ConnectionHooks, DnsHooks, HostHooks, TenantHooks {
  /** Answers the agent's own requests to its API, with the rights of its token, or else those of DNS. One part has this hook. */
  readonly api?: ApiHandler;
  /** Stands in front of the API on TCP. Parts with this hook precede the part `http`. */
  readonly aroundApi?: (handle: ApiHandler) => ApiHandler;
  /** Opens each TCP listener of the API a second time, at another address. The part with `api` has this hook. */
  listenAlso?(addressFor: (listener: HostPort) => HostPort): Promise<void>;
  /** Adds backends to the routes about this process. Parts with this hook precede the part `http`. */
  readonly localApi?: Partial<LocalBackend>;
  /** Tells the CNI plugin the labels of a container of podman. At most one part has this hook. */
  readonly podmanSettings?: (request: AttachRequest) => Promise<PodmanSettings>;
  /** Runs the command of a check in a container. At most one part has this hook, and it precedes the part `registrations`. */
  readonly execInContainer?: ContainerExec;
  /**
   * Tells `heddle wait` what the part still waits for before the node has the changes that the part knows. The text
   * completes "waits for …" and names no service. Undefined means done, and anything else is asked again. A part that is
   * never idle on a busy node returns a promise that covers only the changes known at the call.
   *
   * The barrier waits for the requested passes of every `Runner` anyway. A part needs this hook only if the end of a pass does
   * not prove that the change is in force, for example because the kernel has refused an entry.
   */
  pending?(): string | undefined | Promise<string | undefined>;
}

export interface AgentPart<Value = unknown> extends Part<AgentContext, AgentHooks, Value> {
  /** The `declared.ts` of its feature, which one of the feature's parts names. A purge removes its tables. */
  readonly declared?: { readonly tables?: Readonly<Record<string, DeclaredTable>> };
  /**
   * Returns what `heddle down --purge` does for this part. It runs in the command's process, where no part is open.
   * All parts are asked before anything is removed, so this function only reads.
   */
  purge?(context: PurgeContext): Purge | Promise<Purge>;
}

export interface PurgeContext {
  readonly dataDir: string;
  readonly runDir: string;
  readonly kernel: Kernel;
  /** Undefined if the node has no journal, or in a dry run beside the agent, which locks it. */
  readonly journal: Store | undefined;
  /** The reconciler's steps according to the running agent, in a dry run beside it. */
  readonly kernelSteps: readonly string[] | undefined;
  /** Reports refused steps. The purge continues, keeps all files and fails at its end. */
  report(problems: readonly KernelFailure[]): void;
}

export interface Purge {
  /** Returns the steps, one line per step; without `isDryRun` it also takes them. The last part runs first. */
  undo?(isDryRun: boolean): readonly string[] | Promise<readonly string[]>;
  /** Runs after the `undo` of all parts, for state that packets would create again. */
  sweep?(): Promise<void>;
  /** Removed last, and only if nothing has failed. They need not exist. */
  readonly files?: readonly string[];
}

export function declaredTables(parts: readonly AgentPart[]): readonly DeclaredTable[] {
  return parts.flatMap(({ declared }) => Object.values(declared?.tables ?? {}));
}

/** Declares a part. It runs once it has a line in features/agent-parts.ts. */
export function agentPart<Needed extends Needs<AgentContext, AgentHooks>, Value = undefined>(
  part: PartDefinition<AgentContext, AgentHooks, Needed, Value> & Pick<AgentPart, "declared" | "purge">,
): AgentPart<Value> {
  return part;
}
