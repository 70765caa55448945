/**
 * Lists the host's loaded firewalls for two questions: whether they drop a packet (../filter), and whether the fast path
 * reproduces them (../known). Only existing tables are read, because listing a legacy table creates it.
 */
import type { HostView } from "../../doctor/host-view.ts";

export type Json = Readonly<Record<string, unknown>>;
/** An object of libnftables-json(5): `{ kind: fields }`. */
export type Objects = Readonly<Record<string, Json>>;

export interface ListedChain {
  readonly family: string;
  readonly table: string;
  readonly name: string;
  readonly type?: string;
  readonly hook?: string;
  readonly prio?: number;
  readonly policy?: string;
}

export interface TableOutline {
  readonly family: string;
  readonly name: string;
  readonly chains: readonly ListedChain[];
}

/**
 * A ruleset with more chains is listed table by table, and such a table chain by chain, because kube-proxy keeps a few filters among
 * thousands of chains for NAT.
 */
export const wholeChainsMax = 500;

/** Returns the tables of nftables that have a chain; undefined if nft fails. */
export async function listOutlines(host: HostView): Promise<readonly TableOutline[] | undefined> {
  const listed = await listJson(host, "list", "chains");
  const all = listed?.flatMap((object) => (object["chain"] as ListedChain | undefined) ?? []);
  return (
    all &&
    [...Map.groupBy(all, ({ family, table }) => `${family} ${table}`).values()].map((chains) => {
      const { family = "", table: name = "" } = chains[0] ?? {};
      return { family, name, chains };
    })
  );
}

export async function listJson(host: HostView, ...words: string[]): Promise<readonly Objects[] | undefined> {
  const text = await host.run(["nft", "-j", ...words]);
  try {
    return text === undefined ? undefined : ((JSON.parse(text) as { nftables?: Objects[] }).nftables ?? []);
  } catch {
    return undefined;
  }
}

export function legacyTables(host: HostView): { readonly family: "ip" | "ip6"; readonly name: string }[] {
  return (["ip", "ip6"] as const).flatMap((family) =>
    (host.read(`/proc/net/${family}_tables_names`)?.match(/\S+/g) ?? []).map((name) => ({ family, name })),
  );
}

/** Returns a table as iptables-save prints it; empty if that fails. The program without a suffix is the host's default variant. */
export async function listSaved(
  host: HostView,
  variant: "nft" | "legacy",
  family: string,
  name: string,
): Promise<string> {
  const saved =
    (await host.run([`${family}tables-${variant}-save`, "-t", name])) ??
    (await host.run([`${family}tables-save`, "-t", name])) ??
    "";
  return variant === "legacy" && /^#.*\(nf_tables\)/m.test(saved) ? "" : saved;
}
