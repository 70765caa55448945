/** Finds the unknown rules of single tables. It is loaded with the first foreign table. */
import type { HostView } from "../../doctor/host-view.ts";
import { listSaved } from "../parser/listing.ts";
import { iptablesTable, iptablesTables } from "./iptables.ts";
import { type ListedTable, listTables } from "./listing.ts";
import { described, shown, type UnknownRules } from "./naming.ts";
import { readTable } from "./read-table.ts";
import { type Tunnel, unknownRulesOf } from "./walk.ts";

export async function judgeLegacy(
  host: HostView,
  family: "ip" | "ip6",
  name: string,
  tunnel: Tunnel | undefined,
): Promise<Partial<UnknownRules>> {
  if (!iptablesTables.has(name)) return {};
  const table = iptablesTable(await listSaved(host, "legacy", family, name), family, name);
  const title = `${family} ${name} of iptables-legacy`;
  if (!table) return { unread: [lacking(title, `${family}tables-legacy-save`)] };
  return { rules: described(unknownRulesOf(table, tunnel), name, title, "") };
}

/** @param rereadings how often the table is listed again if it changes while it is read */
export async function judgeTable(
  host: HostView,
  listed: ListedTable,
  tunnel: Tunnel | undefined,
  rereadings = 2,
): Promise<Partial<UnknownRules>> {
  const { family, name } = listed;
  const title = `${family} ${shown(name)}`;
  const table = await readTable(host, listed);
  const isBridge = family === "bridge";
  const found = table && !isBridge ? unknownRulesOf(table, tunnel) : [];
  const filtersBridges = isBridge && !!table?.bases.some((base) => table.rulesOf(base.name).length > 0);
  if (table && found.length === 0 && !filtersBridges) return {};
  const isThis = (other: ListedTable) => other.family === family && other.name === name;
  const again = table?.isTorn && rereadings > 0 && (await listTables(host, tunnel))?.find(isThis);
  if (again) return judgeTable(host, again, tunnel, rereadings - 1);
  // The JSON of nft 1.0.6 has neither the flags of a table nor the links of a chain.
  const text = await listed.text();
  if (/^table .*\n(?:\tcomment .*\n)?\tflags .*\bdormant\b/.test(text ?? "")) return {};
  if (table?.lacks && found.some(({ isPartial }) => isPartial))
    return { unread: [lacking(title, table.lacks)] };
  if (table) return { rules: described(found, name, title, text ?? ""), filtersBridges };
  const remaining = await listTables(host, tunnel);
  if (remaining && !remaining.some(isThis)) return {};
  return { unread: [`the table ${title}`] };
}

function lacking(title: string, program: string): string {
  return `the table ${title} (${program} is missing or failed)`;
}
