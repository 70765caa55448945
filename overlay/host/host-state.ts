/**
 * The host's state before Heddle, and the plan of a purge, which restores it. The state is saved before the change that
 * it describes, so a crash in between restores a value that is already in place.
 */
import type { KernelOperation } from "../../kernel/index.ts";
import { entryKey, entryOperation, gateway4, isDevice, isHostEnd, scopeLink } from "../entry/index.ts";
import type { NodeObserved } from "../observed/index.ts";
import { isOfForwarding, valuesBefore } from "./sysctls.ts";

export interface HostState {
  /** First value seen of each setting that was changed, in the order of the changes; keys joined with "/". */
  readonly sysctls: readonly (readonly [path: string, value: string])[];
  /** True when 169.254.1.1 was on loopback before the first change; absent until then. */
  readonly hadGateway?: boolean;
}

/** Persists across restarts; defined by the overlay, stored in the agent's journal. */
export interface HostStateJournal {
  load(): Promise<HostState | undefined>;
  save(state: HostState): Promise<void>;
}

/** The IPv4 gateway address on loopback, where the node's DNS listener is. */
export const gatewayEntry = {
  kind: "address",
  link: "lo",
  ip: gateway4,
  prefix: 32,
  scope: scopeLink,
} as const;

/** The state to save before `operations` are applied; the same object when nothing is new. */
export function remember(
  state: HostState,
  operations: readonly KernelOperation[],
  observed: Pick<NodeObserved, "links" | "entries" | "sysctls">,
): HostState {
  const known = new Set(state.sysctls.map(([path]) => path));
  const changed = operations.flatMap((operation) =>
    operation.op === "sysctl.put" ? valuesBefore(operation.path, observed) : [],
  );
  const added = [...new Map(changed)].filter(([key]) => !known.has(key));
  const hadGateway = state.hadGateway ?? observed.entries.has(entryKey(gatewayEntry));
  if (added.length === 0 && hadGateway === state.hadGateway) return state;
  const remaining = state.sysctls.filter(([path]) => hasSetting(path, observed.links));
  return { sysctls: [...remaining, ...added], hadGateway };
}

/**
 * Removes Heddle's rules, routes and links (with their neighbour and FDB entries), and the gateway address if it was
 * not there before. Restores settings in reverse order of their changes. Forwarding stays on where Docker relies on it:
 * an engine that started after Heddle found it on, and did not record that it had been off.
 */
export function planPurge(
  state: HostState,
  observed: Pick<NodeObserved, "links" | "entries">,
  { keepsForwarding = false }: { readonly keepsForwarding?: boolean } = {},
): readonly KernelOperation[] {
  const entries = [...observed.entries.values()];
  const rules = entries
    .filter((entry) => entry.kind === "rule")
    .sort((a, b) => b.rule.priority - a.rule.priority);
  const routes = entries.filter((entry) => entry.kind === "route");
  const links = observed.links.filter((link) => isHostEnd(link) || isDevice(link));
  const dropGateway = state.hadGateway === false && observed.entries.has(entryKey(gatewayEntry));
  return [
    ...[...rules, ...routes].map((entry) => entryOperation("delete", entry)),
    ...links.map((link): KernelOperation => ({ op: "link.delete", link: link.index })),
    ...(dropGateway ? [entryOperation("delete", gatewayEntry)] : []),
    ...state.sysctls
      .toReversed()
      .filter(([path]) => hasSetting(path, observed.links) && !(keepsForwarding && isOfForwarding(path)))
      .map(([path, value]): KernelOperation => ({ op: "sysctl.put", path: path.split("/"), value })),
  ];
}

/** False for a setting of a link that is gone. */
function hasSetting(key: string, links: NodeObserved["links"]): boolean {
  const [, directory, name] = key.split("/");
  return directory !== "conf" || name === "all" || links.some((link) => link.name === name);
}
