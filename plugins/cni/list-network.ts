/**
 * Chooses the fabric's network for a configuration.
 *
 * Always holds: a list never leads into the network of another owner than at its first use on this node. A stopped container
 * or a job knows only the list's name, so the journal keeps a mark (endpoint/network-mark.ts) for that name.
 */
import { FabricError } from "../../base/errors/index.ts";
import { tenantOfNetwork } from "../../base/tenancy/index.ts";
import { parseRecord, putRecord, readKeys, type Store } from "../../store/index.ts";
import { isLeftOver, markOf } from "../endpoint/network-mark.ts";
import type { NetworkDirectory, Tolerates } from "../endpoint/ports.ts";
import { type CniConfig, isDelegated } from "./config.ts";
import { keysWithoutEffect } from "./config-keys.ts";
import { listNameOf } from "./network-list.ts";

export interface ListOptions {
  readonly networks: NetworkDirectory;
  /** The agent's own store, with the marks under `cni-marks/`. */
  readonly store: Store;
  readonly tolerates?: Tolerates;
}

/** `owner` lets a tenant create its network again, and `mark` outlasts the loss of the tenant's record. */
interface ListMark {
  readonly mark?: string;
  readonly owner?: string;
}

const defaultNetwork = "default";

/** @throws CNI_CONFIG_INVALID, ENDPOINT_TENANT_CONFLICT */
export async function networkOfList(options: ListOptions, config: CniConfig): Promise<string> {
  const network = chooseNetwork(options, config);
  const [item] = await readKeys(options.store, [markKey(config)]);
  const { mark, owner } = item ? parseRecord<ListMark>(item) : {};
  const isSameTenant = owner !== undefined && owner === ownerOf(options.networks, network);
  if (isSameTenant || !isLeftOver(mark, options.networks.network(network))) return network;
  throw new FabricError(
    "ENDPOINT_TENANT_CONFLICT",
    `attach a container: the CNI list "${config.name}" was used for an earlier network, which may have had another owner than "${network}"`,
    {
      fix: `give the list a new "name" in its file, keep "network": "${network}", and use that name for new containers`,
    },
  );
}

/** Keeps the first mark. After a failed write, the next call tries again. */
export async function markList(
  { networks, store }: ListOptions,
  config: CniConfig,
  name: string,
): Promise<void> {
  const network = networks.network(name);
  const key = markKey(config);
  const [mark] = await readKeys(store, [key]);
  if (network && !mark)
    await store
      .txn({ success: [putRecord(key, { mark: markOf(network), owner: ownerOf(networks, name) })] })
      .catch(() => undefined);
}

/** Returns `network` of the configuration, else the network with its name. @throws CNI_CONFIG_INVALID */
export function chooseNetwork(
  { networks, tolerates }: Omit<ListOptions, "store">,
  config: CniConfig,
): string {
  const refuse = (cause: string, fix: string) => {
    const flaw = `the CNI list "${config.name}" ${cause}; ${fix}`;
    if (!tolerates?.(flaw)) throw invalid(flaw);
  };
  const idle = keysWithoutEffect(config).map((key) => JSON.stringify(key.slice(0, 64)));
  if (idle.length > 0) refuse(`has keys without effect in Heddle: ${idle.join(", ")}`, "remove them");
  const named = namedNetwork(config);
  const inIpam = config.ipam?.network ?? named;
  if (named !== inIpam)
    throw invalid(`network is "${named}" and ipam.network is "${inIpam}"; set only one of them`);
  if (named !== undefined) return named;
  if (networks.network(config.name)) return config.name;
  if (![defaultNetwork, listNameOf(defaultNetwork)].includes(config.name)) {
    const key = isDelegated(config) ? 'add it to "ipam"' : "add it";
    refuse('has no key "network", and no network has its name', `${key}, as in "network": "default"`);
  }
  return defaultNetwork;
}

/** The name may be in `ipam` even when Heddle creates the interface. */
function namedNetwork(config: CniConfig): string | undefined {
  return (isDelegated(config) ? undefined : config.network) ?? config.ipam?.network;
}

function ownerOf(networks: NetworkDirectory, name: string): string | undefined {
  const network = networks.network(name);
  const tenant = network && tenantOfNetwork(network);
  return tenant && networks.identityOfTenant?.(tenant);
}

/** An operator may point a list at another network on purpose. */
function markKey(config: CniConfig): string {
  return `cni-marks/${config.name}/${namedNetwork(config) ?? config.name}`;
}

function invalid(why: string): FabricError {
  return new FabricError("CNI_CONFIG_INVALID", `read the network configuration: ${why}`);
}
