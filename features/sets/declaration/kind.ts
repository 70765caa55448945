/**
 * A kind of member of a set, such as networks or keys. The planner knows only this interface, so a new kind is a field in
 * schema.ts and an entry in one of the two tables of kinds.
 *
 * A spec is the normal form of a member: JSON with all defaults, equal for an entry of a file and for what it creates.
 */

import type { ServerBackends } from "../../../api/index.ts";
import { decodeFile, oneValue } from "../../../base/files/index.ts";
import type { BgpPeerStore } from "../../../bgp/index.ts";
import type { NetworkRecord } from "../../../ipam/index.ts";
import type { Rights, Topic } from "../../../registry/index.ts";
import type { PeerDirectory } from "../../peers/server/directory.ts";
import type { StoredPolicies } from "../../policy/server/stored-policies.ts";
import type { RouteDirectory } from "../../routes/server/directory.ts";
import type { TenantDirectory } from "../../tenants/server/directory.ts";
import type { Section } from "./schema.ts";

/** The parts of a server that the single commands use too. */
export interface DeclarationHost
  extends Required<Pick<ServerBackends, "registry" | "writer" | "fabric" | "addresses" | "links">>,
    Pick<ServerBackends, "kvValueBytesMax"> {
  readonly policies: StoredPolicies;
  readonly bgp: BgpPeerStore;
  readonly peers: PeerDirectory;
  readonly routes: RouteDirectory;
  readonly tenants: () => Promise<TenantDirectory>;
  /** The server's `limits.networks`, if it is set. */
  readonly networksMax?: number | undefined;
  /** False while the store may get only what the previous release reads. */
  isUpgraded(): boolean;
  /** @throws IPAM_NETWORK_INVALID if a pool overlaps the addresses of services */
  assertNoServiceRange(network: NetworkRecord): void;
}

/** The field of an entry that names a file, as in `{ secretFile: "db.txt" }`. */
export type Source = Readonly<Record<string, string>>;
export type ReadFile = (path: string) => Uint8Array;
export type Subject = readonly [resource: Parameters<Rights["assert"]>[0], name: string];

export interface Kind<Entry = unknown, Spec extends object = object> {
  /** The word before a member's name in plans and messages. */
  readonly title: string;
  /** The field of a spec that plans hide: always, or if a set took it from a file. */
  readonly secret?: { readonly field: string; readonly isAlways: boolean };
  /** Validates an entry by itself. @throws the errors of the single command */
  define(
    entry: Entry,
    read: ReadFile,
  ): { readonly name: string; readonly spec: Spec; readonly source?: Source };
  /** Returns what the fabric has now, by name. */
  read(): Promise<Pick<ReadonlyMap<string, Spec>, "get" | "keys">>;
  /** Returns a topic of the registry that changes whenever the member may have. Without one, any write may have changed it. */
  topic?(spec: Spec): Topic;
  /** The token needs its right on each. Default: `operator`. */
  subjects?(spec: Spec): readonly Subject[];
  /** Returns the form that plans compare and show. Default: the spec without its name. */
  show?(spec: Spec): object;
  /** Throws if the member cannot be written. `after` returns the specs of a section as they are after the apply. */
  check?(
    spec: Spec,
    after: <Other>(section: Section) => Promise<readonly Other[]>,
    adopts: boolean,
    before: Spec | undefined,
  ): unknown;
  /** Throws if the member is in use. Only an apply removes a member of such a kind, even to replace it. */
  checkRemoval?(name: string, isLeaving: (title: string, name: string) => boolean): Promise<void>;
  /** Whether a change needs a removal. Such kinds are removed before anything is written, to free what they hold. */
  replaces?(before: Spec, after: Spec): boolean;
  /** The networks that the member holds by their identity. It is written again after one of them is replaced. */
  boundNetworks?(spec: Spec): readonly string[];
  /** `before` is absent if the member does not exist. */
  put(spec: Spec, before: Spec | undefined): Promise<unknown>;
  /** Creates many members faster than `put`. It calls `beforeWrite` before each write, and stops if that throws. */
  createAll?(specs: readonly Spec[], beforeWrite: () => void): Promise<unknown>;
  remove(spec: Spec): Promise<unknown>;
  /** Writes or removes up to `max` members in one transaction. */
  readonly batch?: {
    readonly max: number;
    put(specs: readonly Spec[]): Promise<unknown>;
    remove(specs: readonly Spec[]): Promise<unknown>;
  };
  /** After an apply has changed or removed these members, returns why that is not in force yet, one sentence per cause. */
  unconfirmed?(before: readonly Spec[]): Promise<readonly string[]>;
  /** Returns the entry for `--import`; undefined for what is temporary or cannot be declared. Default: the spec. */
  declare?(spec: Spec, source: Source | undefined): unknown;
}

/** Returns the one line of a file, in any encoding. @throws FILES_READ_FAILED */
export function secretOf(path: string, read: ReadFile): string {
  return oneValue(path, decodeFile("", path, read(path)));
}

export function byName<Spec>(specs: readonly Spec[], nameOf: (spec: Spec) => string): Map<string, Spec> {
  return new Map(specs.map((spec) => [nameOf(spec), spec]));
}

/** Omits the fields that are absent, false, zero or empty, as a person would. */
export function withoutEmpty<T extends object>(value: T): T {
  const isEmpty = (field: unknown) =>
    !field || (typeof field === "object" && Object.keys(field).length === 0);
  return Object.fromEntries(Object.entries(value).filter(([, field]) => !isEmpty(field))) as T;
}
