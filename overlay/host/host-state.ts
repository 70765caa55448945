/**
 * The host's state before Heddle, and the plan of a purge, which restores it. The state is saved before the change that
 * it describes, so a crash in between restores a value that is already in place.
 */
import { type Family, hostCidr } from "../../base/addr/index.ts";
import { type KernelOperation, type Link, localTable } from "../../kernel/index.ts";
import { gateway4, isDevice, isHostEnd, isOurs, routeProtocol } from "../entry/ownership.ts";
import { entryOperation, type TableEntry } from "../entry/table-entry.ts";
import type { NodeObserved } from "../observed/observed.ts";
import { wireguardPrefix } from "../wireguard/link.ts";
import {
  families,
  familyOfKey,
  forwardingKeys,
  hostForwarder,
  linkForwarder,
  type ObservedSettings,
  switchForwarding,
} from "./forwarding.ts";
import { isOfForwarding, valuesBefore } from "./sysctls.ts";

export interface HostState {
  /** First value seen of each setting that was changed, in the order of the changes; keys joined with "/". */
  readonly sysctls: readonly (readonly [path: string, value: string])[];
  /**
   * The families whose forwarding Heddle has turned on without its mark (forwarding.ts), and the boot for which that holds.
   * In a record without this field, that is every family in `sysctls`.
   */
  readonly unmarked?: { readonly bootId: string; readonly families: readonly Family[] };
  /** The host's Docker has closed its bridges to routed clients, in this boot or an earlier one (nft/routed-clients.ts). */
  readonly dockerClosesBridges?: true;
}

/** Persists across restarts; defined by the overlay, stored in the agent's journal. */
export interface HostStateJournal {
  /** Id of the current boot. */
  readonly bootId?: string;
  load(): Promise<HostState | undefined>;
  save(state: HostState): Promise<void>;
}

/**
 * Makes the containers' IPv4 gateway local, for the node's DNS listener. It is a route and no address, because programs
 * such as Spring take the first address of the host's links for their own. Its metric keeps it apart from the routes
 * that Linux adds for the same address on Heddle's links.
 */
export const gatewayEntry: TableEntry = {
  kind: "route",
  route: {
    to: hostCidr(gateway4),
    type: "local",
    link: "lo",
    metric: routeProtocol,
    protocol: routeProtocol,
    table: localTable,
  },
};

/** The state to save before `operations` are applied; the same object when nothing is new. */
export function remember(
  state: HostState,
  operations: readonly KernelOperation[],
  observed: Pick<NodeObserved, "links" | "addresses" | "sysctls">,
): HostState {
  const known = new Set(state.sysctls.map(([path]) => path));
  const changed = operations.flatMap((operation) =>
    operation.op === "sysctl.put" ? valuesBefore(operation.path, observed) : [],
  );
  const added = [...new Map(changed)].filter(([key]) => !known.has(key));
  if (added.length === 0) return state;
  const remaining = state.sysctls.filter(([path]) => hasSetting(path, observed.links));
  return { ...state, sysctls: [...remaining, ...added] };
}

/** Returns the families that the host forwards because Heddle turned that on without its mark. */
export function unmarkedFamilies(
  state: HostState,
  sysctls: NodeObserved["sysctls"],
  bootId: string,
): Family[] {
  const { unmarked } = state;
  const wasUnmarked = (family: Family) =>
    unmarked
      ? unmarked.bootId === bootId && unmarked.families.includes(family)
      : state.sysctls.some(([key]) => key === forwardingKeys[family]);
  return families.filter((family) => wasUnmarked(family) && hostForwarder(family, sysctls) === "others");
}

/** Removes Heddle's rules, routes and links (with their neighbour and FDB entries). */
export function planRemoval(observed: Pick<NodeObserved, "links" | "entries">): readonly KernelOperation[] {
  const entries = [...observed.entries.values()];
  const rules = entries
    .filter((entry) => entry.kind === "rule")
    .sort((a, b) => b.rule.priority - a.rule.priority);
  const routes = entries.filter((entry) => entry.kind === "route");
  const isMeshLink = (link: Link) => link.name.startsWith(wireguardPrefix) && isOurs(link);
  const links = observed.links.filter((link) => isHostEnd(link) || isDevice(link) || isMeshLink(link));
  return [
    ...[...rules, ...routes].map((entry) => entryOperation("delete", entry)),
    ...links.map((link): KernelOperation => ({ op: "link.delete", link: link.index })),
  ];
}

/**
 * Restores the settings in reverse order of their changes. Forwarding stays on if another program has turned it on too.
 * @param unneeded the families for which it goes off although it lacks Heddle's mark
 */
export function planOriginalSettings(
  state: HostState,
  { links, sysctls }: ObservedSettings,
  unneeded: readonly Family[],
): readonly KernelOperation[] {
  const marked = families.filter((family) => hostForwarder(family, sysctls) === "heddle");
  const isRestored = (key: string) => {
    const family = familyOfKey(key);
    if (!isOfForwarding(key) || unneeded.includes(family)) return true;
    if (key === forwardingKeys[family]) return false;
    const link = links.find(({ name }) => key === `ipv${family}/conf/${name}/forwarding`);
    if (link) return !marked.includes(family) && linkForwarder(family, link) === "heddle";
    return hostForwarder(family, sysctls) !== "others";
  };
  return [
    ...marked.flatMap((family) => switchForwarding(family, 0, links)),
    ...state.sysctls
      .toReversed()
      .filter(([key]) => hasSetting(key, links) && isRestored(key))
      .map(([key, value]): KernelOperation => ({ op: "sysctl.put", path: key.split("/"), value })),
  ];
}

/** False for a setting of a link that is gone. */
function hasSetting(key: string, links: NodeObserved["links"]): boolean {
  const [, directory, name] = key.split("/");
  return directory !== "conf" || name === "all" || links.some((link) => link.name === name);
}
