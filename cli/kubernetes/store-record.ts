/**
 * Keeps a server in a pod from starting on another store than the cluster's, which would assign used addresses again.
 *
 * A Lease records the id and the place of the store. It is not part of the manifest, so it survives `kubectl delete -f`.
 * The volume of an embedded store gets a node affinity, which is immutable and which the scheduler enforces. If the store
 * is replaced all the same, the servers start with a recovery (docs/internals/invariants.md#recovery).
 *
 * Always holds: the recovery is stored before the Lease names the new store, so every step can be repeated after a crash.
 */
import { existsSync } from "node:fs";
import type { Clock } from "../../base/clock/index.ts";
import { FabricError, isFabricError } from "../../base/errors/index.ts";
import type { KubernetesObject } from "../../features/index.ts";
import { gatheringMark, Recovery } from "../../ipam/index.ts";
import { type EngineAccess, isShared, openStore, readMarker } from "../../store/index.ts";
import { type Installation, ifFound, leasesPath, podsPath, storeName } from "./installation.ts";

export interface StoreOptions extends Installation {
  /** The node on which this pod runs. */
  readonly node: string;
  readonly store: string;
  readonly access: EngineAccess;
  readonly clock: Clock;
  /** True if the pod cannot move to another node, and has no PersistentVolume. */
  readonly isPinned?: boolean;
}

export interface PreparedStore {
  /** The node of an embedded store; otherwise the engine and the prefix. */
  readonly place: string;
  /** `replaced`: a recovery has begun. */
  readonly state: "first" | "same" | "replaced";
}

export interface Lease extends KubernetesObject {
  readonly spec: { readonly holderIdentity?: string };
}

interface Volume {
  readonly spec: { readonly nodeAffinity?: ReturnType<typeof affinityTo> };
}

const idAnnotation = "heddle.io/store-id";
/** Present once further servers were invited. From then on, the node of the Lease has at most a copy of the store. */
const grownAnnotation = "heddle.io/grown";
/** The node affinity of a volume can match labels only. */
const hostLabel = "kubernetes.io/hostname";
const leasePath = (installation: Installation) => `${leasesPath(installation)}/${storeName}`;
const volumePath = `/api/v1/persistentvolumes/${storeName}`;

export function readLease(installation: Installation): Promise<Lease | undefined> {
  return ifFound(installation.client.request("GET", leasePath(installation)));
}

export function hasGrown(lease: Lease | undefined): boolean {
  return lease?.metadata.annotations?.[grownAnnotation] !== undefined;
}

/** Precedes the first invitation. It also replaces a Lease that somebody has deleted. @throws errors of the API server */
export async function markGrown(options: Installation & Pick<StoreOptions, "node">): Promise<void> {
  const { client, node } = options;
  const metadata = { name: storeName, annotations: { [grownAnnotation]: "true" } };
  if (!(await ifFound(client.request("PATCH", leasePath(options), { metadata }))))
    await client.request("POST", leasesPath(options), { metadata, spec: { holderIdentity: node } });
}

export function preparedText({ place, state }: PreparedStore): string {
  const texts = {
    first: "is now the store of this cluster",
    same: "is the store of this cluster",
    replaced:
      "is not the one that this cluster had; no node joins until `heddle recover finish`, see docs/guides/kubernetes.md#restore-the-store",
  };
  return `the store at ${place} ${texts[state]}`;
}

/** @throws CLI_CONFLICT if the store is on another node or on several, and errors of the store and of the API server */
export async function prepareStore(options: StoreOptions): Promise<PreparedStore> {
  const { client, node, store: spec, access, clock, isPinned = false } = options;
  const lease = await readLease(options);
  const previous = lease?.spec.holderIdentity;
  const isEmbedded = !isShared(spec);
  if (isEmbedded && !isPinned) await pinVolume(options, previous?.includes(":") ? undefined : previous);
  const file = spec.replace(/^sqlite:/, "");
  if (isEmbedded && hasGrown(lease) && (!existsSync(file) || readMarker(file)))
    throw new FabricError(
      "CLI_CONFLICT",
      "prepare the store: this cluster has several servers; set server.nodes again, or see docs/guides/kubernetes.md#recovery",
    );

  const place = isEmbedded ? node : `${spec.split(":", 1)[0]}:${access.prefix}`;
  const hasMoved = previous !== undefined && previous !== place;
  // A file on another node may be an older copy with the same id.
  const rollback = { isKnown: hasMoved && isEmbedded, marks: () => [gatheringMark(clock.wallMs())] };
  const store = await openStore(spec, { clock, access, rollback });
  try {
    // A store with content changes its id when it is restored, and the servers handle that.
    const isEmpty = (await store.range("", { limit: 1, keysOnly: true })).items.length === 0;
    const isLost = lease !== undefined && isEmpty && lease.metadata.annotations?.[idAnnotation] !== store.id;
    if (hasMoved || isLost) await new Recovery(store, clock).begin();
    const isGivenUp = hasGrown(lease) && !isPinned;
    const annotations = { [idAnnotation]: store.id, ...(isGivenUp && { [grownAnnotation]: null }) };
    const record = { metadata: { name: storeName, annotations }, spec: { holderIdentity: place } };
    await (lease
      ? client.request("PATCH", leasePath(options), record)
      : client.request("POST", leasesPath(options), record));
    return { place, state: hasMoved || isLost ? "replaced" : lease ? "same" : "first" };
  } catch (error) {
    // Servers over etcd start at the same time, and another one has created the Lease.
    if (lease || !isFabricError(error, "KUBERNETES_CONFLICT")) throw error;
  } finally {
    await store.close();
  }
  return prepareStore(options);
}

/** Ties the volume to the previous node of the store if that still exists, otherwise to this one. */
async function pinVolume(options: StoreOptions, previous: string | undefined): Promise<void> {
  const { client, node } = options;
  const hostOf = async (name: string) => {
    const { metadata } = (await client.request("GET", `/api/v1/nodes/${name}`)) as KubernetesObject;
    return metadata.labels?.[hostLabel] ?? name;
  };
  const here = await hostOf(node);
  const { nodeAffinity } = ((await client.request("GET", volumePath)) as Volume).spec;
  const pinned = nodeAffinity?.required.nodeSelectorTerms[0]?.matchExpressions[0]?.values[0];
  const host = pinned ?? (previous && (await ifFound<string>(hostOf(previous)))) ?? here;
  if (!nodeAffinity) await client.request("PATCH", volumePath, { spec: { nodeAffinity: affinityTo(host) } });
  if (host === here) return;
  await ifFound(client.request("DELETE", `${podsPath(options)}/heddle-server-0`));
  throw new FabricError(
    "CLI_CONFLICT",
    `prepare the store: it is on node ${host}, not on ${here}; this pod is deleted, and its successor starts there`,
  );
}

function affinityTo(host: string) {
  const matchExpressions = [{ key: hostLabel, operator: "In", values: [host] }];
  return { required: { nodeSelectorTerms: [{ matchExpressions }] } };
}
