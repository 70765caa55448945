/**
 * Reads all loaded firewalls, except Heddle's own. The rules of iptables keep the words of iptables-save, because a fix must name
 * them so. The code for rules is loaded with the first table.
 */
import { isReservedTable } from "../../../overlay/index.ts";
import type { HostView } from "../../doctor/host-view.ts";
import {
  type ListedChain,
  legacyTables,
  listJson,
  listOutlines,
  listSaved,
  type TableOutline,
  wholeChainsMax,
} from "../parser/listing.ts";
import type { PacketFilter } from "./packet-filter.ts";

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
  const { type, hooks, iptablesTables } = selection;
  const outlines = await listOutlines(host);
  if (!outlines) return { filters: [], unread: ["the ruleset of nftables"] };
  const decides = (chain: ListedChain) => chain.type === type && hooks.includes(chain.hook ?? "");
  const tables = outlines.filter(
    ({ family, name, chains }) =>
      ["ip", "ip6", "inet", "netdev"].includes(family) &&
      !isReservedTable(family, name) &&
      chains.some(decides),
  );
  const found = await Promise.all([
    ...tables.map((table) => readTable(host, table, selection)),
    ...legacyTables(host)
      .filter(({ name }) => iptablesTables.includes(name))
      .map(async ({ family, name }) => {
        const { readIptables } = await import("./iptables-rules.ts");
        const saved = await listSaved(host, "legacy", family, name);
        const version = family === "ip" ? 4 : 6;
        return (
          readIptables(saved, version, "iptables-legacy", name) ??
          `the IPv${version} rules of iptables-legacy`
        );
      }),
  ]);
  return {
    filters: found.flat().filter((each) => typeof each !== "string"),
    unread: [...new Set(found.flat().filter((each) => typeof each === "string"))],
  };
}

/** The base chains that iptables-save omits become a filter of nft. A text names what could not be listed. */
async function readTable(
  host: HostView,
  { family, name, chains }: TableOutline,
  { type, iptablesTables }: Selection,
): Promise<readonly (PacketFilter | string)[]> {
  const [{ readIptables }, { readNft }, { chainsIn }] = await Promise.all([
    import("./iptables-rules.ts"),
    import("./nft-rules.ts"),
    import("../parser/nft-chains.ts"),
  ]);
  const list = () => listJson(host, "-t", "list", "table", family, name);
  const [text, small] = await Promise.all([
    /^ip6?$/.test(family) && iptablesTables.includes(name) ? listSaved(host, "nft", family, name) : "",
    chains.length <= wholeChainsMax ? list() : undefined,
  ]);
  const saved = readIptables(text, family === "ip" ? 4 : 6, "iptables", name, chainsIn(small ?? []));
  const isOmitted = (chain: ListedChain) => chain.type === type && !saved?.chains.has(chain.name);
  if (saved && !chains.some(isOmitted)) return [saved];
  const objects = small ?? (await list());
  return [
    ...(saved ? [saved] : []),
    objects ? readNft(family, name, objects, isOmitted) : `the table ${family} ${name}`,
  ];
}
