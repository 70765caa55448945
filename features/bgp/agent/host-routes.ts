/** Reads the routes of the host and of other programs, from which a route learned by BGP must take nothing. */
import { cidrPrefix, type Family } from "../../../base/addr/index.ts";
import { isLearned, type Precedence } from "../../../bgp/index.ts";
import type { Kernel, Route, Rule } from "../../../kernel/index.ts";
import { localTable, mainTable, routeProtocol } from "../../../overlay/index.ts";

export async function readHostRoutes(
  kernel: Kernel,
  families: readonly Family[],
): Promise<Pick<Precedence, "hostRoutes" | "laterRoutes">> {
  const destinations = async (family: Family, table: number) =>
    (await kernel.routes({ family, table })).filter(isHostRoute).map(({ to }) => to);
  const main = families.map((family) => destinations(family, mainTable));
  const later = families.map(async (family) => {
    const tables = tablesAfterMain(await kernel.rules(family));
    return (await Promise.all(tables.map((table) => destinations(family, table)))).flat();
  });
  const [hostRoutes, laterRoutes] = await Promise.all([Promise.all(main), Promise.all(later)]);
  return { hostRoutes: hostRoutes.flat(), laterRoutes: laterRoutes.flat() };
}

/** A default route that rejects packets only states that the host has none. */
function isHostRoute(route: Route): boolean {
  if (route.protocol === routeProtocol || isLearned(route)) return false;
  return route.type === "unicast" || cidrPrefix(route.to) > 0;
}

/** Returns the tables that a packet reaches only if `main` has no route for it. Earlier tables need no protection. */
function tablesAfterMain(rules: readonly Rule[]): readonly number[] {
  const foreign = rules.filter(({ protocol }) => protocol !== routeProtocol);
  const first = foreign.findIndex(
    ({ table, from, to, fwmark }) => table === mainTable && (from ?? to ?? fwmark) === undefined,
  );
  const tables = new Set(foreign.slice(first + 1).map(({ table }) => table));
  return [...tables].filter((table) => table !== mainTable && table !== localTable);
}
