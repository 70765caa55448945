/** Tells the operator when a change of the servers affects a machine template, whose join line only a person can change. */
import type { ServerList } from "../api/index.ts";
import { printable } from "../base/files/index.ts";
import { templateRenewal } from "../base/problems/index.ts";

type List = Pick<ServerList, "templates"> & {
  readonly servers: readonly Pick<ServerList["servers"][number], "id" | "name" | "address">[];
};

/** Returns a warning per template that loses its last server. `going` has names, addresses or IDs of servers. */
export function lastServerWarnings({ servers, templates = [] }: List, going: readonly string[]): string[] {
  const wanted = going.map((each) => each.toLowerCase());
  const gone = servers.filter(({ id, name, address }) =>
    [id, name.toLowerCase(), address].some((each) => wanted.includes(each)),
  );
  const goneIds = gone.map(({ id }) => id);
  if (gone.length === 0 || gone.length === servers.length) return [];
  return templates.flatMap((template) => {
    const { token, servers: named } = template;
    const fix = templateRenewal(template);
    if (!named)
      return `the join line of token ${token} may name only ${namesOf(servers, goneIds)}; if it does, ${fix}`;
    if (named.length === 0 || named.some((id) => !goneIds.includes(id))) return [];
    return `without ${namesOf(servers, named)}, the join line of token ${token} leads to no server; ${fix}`;
  });
}

/** Prints these warnings to standard error. */
export function warnOfLastServer(list: List | undefined, going: readonly string[]): void {
  for (const warning of list ? lastServerWarnings(list, going) : [])
    process.stderr.write(`heddle: ${printable(warning)}\n`);
}

/** Returns a sentence per template that depends on one server of a fabric that would survive its loss. */
export function lonelyTemplateNotes(list: List | undefined): string[] {
  const { servers = [], templates = [] } = list ?? {};
  return templates.flatMap((template) =>
    servers.length >= 3 && template.servers?.length === 1
      ? `The join line of token ${template.token} names only ${namesOf(servers, template.servers)}; ${templateRenewal(template)}.`
      : [],
  );
}

function namesOf(servers: List["servers"], ids: readonly string[]): string {
  return servers.flatMap(({ id, name }) => (ids.includes(id) ? name : [])).join(" and ");
}
