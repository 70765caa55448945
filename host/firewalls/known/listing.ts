/**
 * Lists the tables of nftables that cached packets would pass.
 *
 * Cost, in CPU time with nft 1.0.6: `-t list ruleset` is the only listing of rules that does not fetch the elements of sets (0.03 s
 * instead of 1.4 s with 100,000 networks), but it fetches all rules (7 s instead of 0.3 s with 50,000 rules for NAT in 12,500 chains).
 * So the number of chains decides how the rules are listed.
 */
import type { HostView } from "../../doctor/host-view.ts";
import { listJson, listOutlines, type Objects, wholeChainsMax } from "../parser/listing.ts";
import { flowHooks, tunnelHooks } from "./hooks.ts";
import type { BaseChain, Tunnel } from "./walk.ts";

export interface ListedTable {
  readonly family: string;
  readonly name: string;
  readonly bases: readonly BaseChain[];
  readonly chainCount: number;
  /** Returns the table's objects in JSON, without the elements of named sets. */
  objects(): Promise<readonly Objects[] | undefined>;
  /** Returns the table as nft prints it. */
  text(): Promise<string | undefined>;
}

export async function listTables(
  host: HostView,
  tunnel: Tunnel | undefined,
): Promise<ListedTable[] | undefined> {
  const listed = await listOutlines(host);
  if (!listed) return undefined;
  const isOnTheWay = (hook: string) => flowHooks.includes(hook) || (tunnel && tunnelHooks.includes(hook));
  const isSmall = listed.reduce((sum, { chains }) => sum + chains.length, 0) <= wholeChainsMax;
  const ruleset = once(async () => (isSmall ? listJson(host, "-t", "list", "ruleset") : undefined));
  const rulesetText = once(async () => (isSmall ? host.run(["nft", "-t", "list", "ruleset"]) : undefined));
  return listed.flatMap(({ family, name, chains }) => {
    // Chains of the type nat see only the first packet of a flow.
    const bases = chains.flatMap(({ name, type, hook, prio: priority = 0, policy }) =>
      hook !== undefined && type !== "nat" && (family === "bridge" || isOnTheWay(hook))
        ? { name, hook, priority, dropsByDefault: policy === "drop" }
        : [],
    );
    if (bases.length === 0 || family === "arp") return [];
    const isOfTable = (object: Objects) =>
      Object.values(object).some((each) => each["family"] === family && each["table"] === name);
    const objects = async () =>
      (await ruleset())?.filter(isOfTable) ?? listJson(host, "-t", "list", "table", family, name);
    const text = async () =>
      (await rulesetText())
        ?.split(/^(?=table )/m)
        .find((each) => each.startsWith(`table ${family} ${name} {`)) ??
      host.run(["nft", "-t", "list", "table", family, name]);
    return { family, name, bases, chainCount: chains.length, objects, text };
  });
}

function once<T>(start: () => Promise<T>): () => Promise<T> {
  let started: Promise<T> | undefined;
  return () => (started ??= start());
}
