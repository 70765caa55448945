/**
 * Settings that all servers must share, although each has its own options.
 * Pure.
 *
 * Always holds: a stored value changes only at the start of a server whose option was edited, and only if every expected
 * server then has the new value. The exception is a value that takes nothing away, such as the first ACL policy.
 */
import type { Problem } from "../../base/problems/index.ts";

/** Values as the operator writes them, by the name of their key in the configuration file. */
export type SettingValues = Readonly<Record<string, string>>;

export interface ServerSettings {
  readonly name: string;
  /** Undefined if the server's release publishes none. */
  readonly settings: SettingValues | undefined;
}

/** A setting whose value for the fabric is in the store. A server without a value follows it. */
export interface StoredSetting {
  readonly name: string;
  /** This server's value. */
  readonly own: string | undefined;
  /** Returns the fabric's value; undefined while it has none. */
  current(): string | undefined;
  /** Returns true if `own` takes nothing away, and so needs no agreement. */
  needsNoAgreement?(): boolean;
  /** Makes `own` the fabric's value. */
  adopt(): Promise<void>;
}

/** Decides at the start of a server. `previous` are its values at the start before, and `servers` include it. */
export function isAdopted(
  setting: StoredSetting,
  previous: SettingValues | undefined,
  servers: readonly ServerSettings[],
): boolean {
  const { name, own } = setting;
  if (own === undefined || own === setting.current()) return false;
  if (setting.needsNoAgreement?.()) return true;
  return previous?.[name] !== own && servers.every(({ settings }) => settings?.[name] === own);
}

/** Returns one problem per setting. Every server finds the same words, so the status of the fabric shows each once. */
export function disagreements(
  stored: readonly Pick<StoredSetting, "name" | "current">[],
  servers: readonly ServerSettings[],
): Problem[] {
  const known = servers.filter(({ settings }) => settings);
  const names = new Set(known.flatMap(({ settings = {} }) => Object.keys(settings)));
  return [...names].toSorted().flatMap((name) => {
    const setting = stored.find((each) => each.name === name);
    return (setting ? againstFabric(name, setting.current(), servers) : amongServers(name, known)) ?? [];
  });
}

function againstFabric(
  name: string,
  current: string | undefined,
  servers: readonly ServerSettings[],
): Problem | undefined {
  const valueAt = ({ settings }: ServerSettings) => settings?.[name];
  const others = servers.filter((server) => (valueAt(server) ?? current) !== current);
  if (current === undefined || others.length === 0) return undefined;
  // The servers that disagreed are gone, and a restart alone must not change the value.
  const isUnanimous = new Set(servers.map(valueAt)).size === 1;
  return { code: "settings-differ", facts: { kind: "fabric", name, current, servers: others, isUnanimous } };
}

function amongServers(name: string, servers: readonly ServerSettings[]): Problem | undefined {
  if (new Set(servers.map(({ settings }) => settings?.[name])).size < 2) return undefined;
  return { code: "settings-differ", facts: { kind: "servers", name, servers } };
}

/** Writes a list as the configuration file takes it. The order means nothing. */
export function listValue(items: readonly string[]): string {
  return items.length === 1 ? items.join() : `[${items.toSorted().join(", ")}]`;
}
