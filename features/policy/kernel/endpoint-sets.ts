/**
 * The verdict maps and the sets `self4` and `self6` of successive tables. Each address is a group of its own, and a set
 * without a change stays the same object, so the keeper reads only the elements of changed endpoints.
 */
import { familyOf, type Ip } from "../../../base/addr/index.ts";
import { type Elements, families, type NamedSet, namedSet } from "../../../overlay/index.ts";
import { type FilterTable, open } from "./filter-table.ts";

const maps = ["resolvers", "egress", "ingress"] as const;
type Verdicts = Readonly<Record<(typeof maps)[number], ReadonlyMap<Ip, string>>>;

export class EndpointSets {
  #verdicts: Verdicts = { resolvers: new Map(), egress: new Map(), ingress: new Map() };
  readonly #sets = new Map<string, NamedSet>(
    families
      .flatMap(({ family, type }) => [
        namedSet(`self${family}`, `${type} . ${type}`),
        ...maps.map((name) => namedSet(`${name}${family}`, `${type} : verdict`)),
      ])
      .map((set) => [set.name, set]),
  );

  of({ resolvers, egress, ingress }: FilterTable): readonly NamedSet[] {
    const verdicts = { resolvers, egress: egress.verdicts, ingress: ingress.verdicts };
    const edited = new Map<string, Map<string | number, Elements>>();
    const put = (prefix: string, ip: Ip, element: readonly [string, string] | undefined) => {
      const name = `${prefix}${familyOf(ip)}`;
      const groups = edited.getOrInsertComputed(name, () => new Map(this.#sets.get(name)?.groups));
      if (element) groups.set(ip, new Map([element]));
      else groups.delete(ip);
    };
    for (const name of maps)
      for (const ip of changedKeys(this.#verdicts[name], verdicts[name])) {
        const chain = verdicts[name].get(ip);
        put(name, ip, chain === undefined ? undefined : [ip, chain === open ? "accept" : `jump ${chain}`]);
        // A restricted endpoint still reaches itself, by its published port. nft cannot compare two fields of a packet.
        const hasChain = [egress, ingress].some((each) => (each.verdicts.get(ip) ?? open) !== open);
        put("self", ip, hasChain ? [`${ip} . ${ip}`, ""] : undefined);
      }
    this.#verdicts = verdicts;
    for (const [name, set] of this.#sets)
      if (edited.has(name)) this.#sets.set(name, { ...set, groups: edited.get(name) });
    return [...this.#sets.values()];
  }
}

function changedKeys(before: ReadonlyMap<Ip, string>, after: ReadonlyMap<Ip, string>): readonly Ip[] {
  if (before === after) return [];
  const changed: Ip[] = [];
  for (const [ip, chain] of after) if (before.get(ip) !== chain) changed.push(ip);
  for (const ip of before.keys()) if (!after.has(ip)) changed.push(ip);
  return changed;
}
