/**
 * Reads all loaded firewalls, except Heddle's own. Tables of iptables are read with
 * iptables-save, because nft cannot show their extensions. Only existing tables are read, because listing a legacy
 * table creates it. Each parser is loaded with its first table.
 */
import type { Family } from "../../../base/addr/index.ts";
import { isReservedTable } from "../../../overlay/index.ts";
import type { HostView } from "../../doctor/host-view.ts";
import type { PacketFilter } from "./packet-filter.ts";

interface BaseChain {
  readonly family: string;
  readonly table: string;
  readonly name: string;
  readonly type?: string;
  readonly hook?: string;
}

/** The base chains that a reader needs, and the tables in which iptables keeps them. */
interface Selection {
  readonly type: "filter" | "nat";
  readonly hooks: readonly string[];
  readonly iptablesTables: readonly string[];
}

export interface ReadFilters {
  readonly filters: readonly PacketFilter[];
  /** Rules that may exist but could not be listed, for example because a program is missing. */
  readonly unread: readonly string[];
}

/** Reads the tables in which a rule can drop or untrack a packet. */
export function readFilters(host: HostView): Promise<ReadFilters> {
  const hooks = ["prerouting", "input", "forward", "output"];
  return readSelected(host, { type: "filter", hooks, iptablesTables: ["filter", "raw", "mangle"] });
}

/** Reads the tables in which a rule can translate a packet at this hook. */
export function readNat(host: HostView, hook: "prerouting" | "postrouting"): Promise<ReadFilters> {
  return readSelected(host, { type: "nat", hooks: [hook], iptablesTables: ["nat"] });
}

async function readSelected(host: HostView, selection: Selection): Promise<ReadFilters> {
  const chains = objectsOf(await host.run(["nft", "-j", "list", "chains"]));
  if (chains === undefined) return { filters: [], unread: ["the ruleset of nftables"] };
  const tables = new Set(
    chains.flatMap((object) => {
      const { chain } = object as { chain?: BaseChain };
      const isOurs = chain && isReservedTable(chain.family, chain.table);
      const routes = ["ip", "ip6", "inet", "netdev"].includes(chain?.family ?? "");
      const isOnHook = selection.hooks.includes(chain?.hook ?? "");
      const decides = routes && chain?.type === selection.type && isOnHook;
      return decides && !isOurs ? [`${chain.family} ${chain.table}`] : [];
    }),
  );
  const found = await Promise.all([
    ...[...tables].map(async (table) => (await readTable(host, table, selection)) ?? `the table ${table}`),
    ...legacyTables(host, selection).map(
      async ([family, table]) =>
        (await readSaved(host, family, "legacy", table)) ?? `the IPv${family} rules of iptables-legacy`,
    ),
  ]);
  return {
    filters: found.filter((each) => typeof each !== "string"),
    unread: [...new Set(found.filter((each) => typeof each === "string"))],
  };
}

async function readTable(
  host: HostView,
  name: string,
  { type, iptablesTables }: Selection,
): Promise<PacketFilter | undefined> {
  const [family = "", table = ""] = name.split(" ");
  if (iptablesTables.includes(table) && (family === "ip" || family === "ip6")) {
    const saved = await readSaved(host, family === "ip" ? 4 : 6, "nft", table);
    if (saved) return saved;
  }
  const objects = objectsOf(await host.run(["nft", "-j", "list", "table", family, table]));
  return objects && (await import("./nft-rules.ts")).readNft(family, table, objects, type);
}

function legacyTables(host: HostView, { iptablesTables }: Selection): (readonly [Family, string])[] {
  return ([4, 6] as const).flatMap((family) => {
    const loaded = host.read(`/proc/net/ip${family === 4 ? "" : "6"}_tables_names`)?.split("\n") ?? [];
    return iptablesTables.filter((table) => loaded.includes(table)).map((table) => [family, table] as const);
  });
}

/** The command without a suffix is the host's default variant. */
async function readSaved(
  host: HostView,
  family: Family,
  variant: "nft" | "legacy",
  table: string,
): Promise<PacketFilter | undefined> {
  const program = family === 4 ? "iptables" : "ip6tables";
  const saved =
    (await host.run([`${program}-${variant}-save`, "-t", table])) ??
    (await host.run([`${program}-save`, "-t", table]));
  const { readIptables } = await import("./iptables-rules.ts");
  return readIptables(saved ?? "", family, variant === "nft" ? "iptables" : "iptables-legacy", table);
}

export function objectsOf(text: string | undefined): readonly unknown[] | undefined {
  if (text === undefined) return undefined;
  try {
    return (JSON.parse(text) as { nftables?: readonly unknown[] }).nftables ?? [];
  } catch {
    return undefined;
  }
}
