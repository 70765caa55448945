/**
 * Reads the host's firewalls, except Heddle's own tables, and returns the rules that the fast path is not known to reproduce.
 * A rule or a table that cannot be listed in full is unknown. listing.ts states the cost.
 */
import type { TableName } from "../../../overlay/index.ts";
import type { HostView } from "../../doctor/host-view.ts";
import { legacyTables } from "../parser/listing.ts";
import { listTables } from "./listing.ts";
import type { UnknownRules } from "./naming.ts";
import type { Tunnel } from "./walk.ts";

export interface UnknownRulesOptions {
  /** By their exact names, because the rules of an operator's table with a similar name must not be skipped. */
  readonly ownTables: readonly TableName[];
  /** Undefined on a node without VXLAN. */
  readonly tunnelPort: number | undefined;
  /** Names of rules to leave out. */
  readonly harmless: readonly string[];
  /** Tables of iptables-legacy without rules, such as `ip6 mangle`. They need no program to be read. */
  readonly emptyLegacyTables?: readonly string[];
}

export async function readUnknownRules(host: HostView, options: UnknownRulesOptions): Promise<UnknownRules> {
  const tunnel = tunnelOf(host, options.tunnelPort);
  const tables = (await listTables(host, tunnel))?.filter(
    ({ family, name }) => !options.ownTables.some((own) => own.family === family && own.name === name),
  );
  const judges = () => import("./judge-tables.ts");
  const parts = await Promise.all([
    ...(tables ?? []).map(async (table) => (await judges()).judgeTable(host, table, tunnel)),
    ...legacyTables(host)
      .filter(({ family, name }) => !options.emptyLegacyTables?.includes(`${family} ${name}`))
      .map(async ({ family, name }) => (await judges()).judgeLegacy(host, family, name, tunnel)),
  ]);
  const rules = parts
    .flatMap((part) => part.rules ?? [])
    .filter(({ name }) => name === undefined || !options.harmless.includes(name));
  const unread = parts.flatMap((part) => part.unread ?? []);
  return {
    rules,
    unread: [...new Set(tables ? unread : ["the ruleset of nftables", ...unread])],
    filtersBridges: parts.some((part) => part.filtersBridges),
  };
}

function tunnelOf(host: HostView, port: number | undefined): Tunnel | undefined {
  const range = host.read("/proc/sys/net/ipv4/ip_local_port_range")?.match(/\d+/g) ?? [];
  const [first = 32_768, last = 60_999] = range.map(Number);
  return port === undefined ? undefined : { port, sourcePorts: [first, last] };
}
