/**
 * The filter between the problems of the fabric and a tenant's token. Pure.
 *
 * Always holds: a tenant gets only problems that it owns, and none that mentions a service or a machine of another owner.
 */
import type { Advice, Mention, OwnedProblem } from "../../../base/problems/index.ts";
import {
  problemsByCode,
  type Tenancy,
  type TenantScope,
  wordsForOwner,
} from "../../../base/tenancy/index.ts";
import type { Rights } from "../../../registry/index.ts";

/** Problems of one kind that are listed. The others are counted. */
const listedMax = 20;

const hidden: Advice = {
  summary: "some problems are hidden from this token",
  fix: "use a token that may read the tenant's services, nodes and tokens",
};

/** Returns the tenant's problems by code. */
export function ownedBy(
  { name, seesNode }: TenantScope,
  tenancy: Tenancy,
  all: readonly OwnedProblem[],
): OwnedProblem[][] {
  const isOwn = (mention: Mention) =>
    typeof mention === "string" ||
    ("node" in mention ? seesNode(mention.node) : tenancy.ofName(mention.service) === name);
  return problemsByCode(all.filter(({ tenant, mentions = [] }) => tenant === name && mentions.every(isOwn)));
}

/** Makes the words. It filters before it cuts the lists, so that no count tells of a hidden entry. */
export function shownTo(
  rights: Rights,
  tenant: string,
  kinds: readonly (readonly OwnedProblem[])[],
): Advice[] {
  const isReadable = ({ mentions = [] }: OwnedProblem) =>
    mentions.every((each) => mayRead(rights, tenant, each));
  const seen = kinds.map((all) => all.filter(isReadable).flatMap((problem) => wordsForOwner(problem) ?? []));
  const leftOut = seen.reduce((sum, { length }) => sum + Math.max(0, length - listedMax), 0);
  return [
    ...seen.flatMap((all) => all.slice(0, listedMax)),
    ...(leftOut > 0 ? [{ summary: `further problems: ${leftOut}`, fix: "solve those above first" }] : []),
    ...(kinds.flat().some((problem) => !isReadable(problem) && wordsForOwner(problem)) ? [hidden] : []),
  ];
}

/** Returns true if the token could also learn of it from another route. */
function mayRead(rights: Rights, tenant: string, mention: Mention): boolean {
  const readsService = (name: string) => rights.allows("service", name, "read");
  if (mention === "tokens")
    return rights.tenant === undefined
      ? rights.allows("acl", "", "read")
      : rights.spec.narrowed?.limits.acl !== "deny";
  if (mention !== "services")
    return "node" in mention ? rights.allows("node", mention.node, "read") : readsService(mention.service);
  const prefix = `${tenant}-`;
  return (
    [prefix, ...rights.rules.flatMap(({ resource, name }) => (resource === "service" ? name : []))]
      .filter((name) => name.toLowerCase().startsWith(prefix))
      // A rule for the exact name must not cover up a rule for the prefix.
      .every((name) => readsService(name) && readsService(`${name}\0`))
  );
}
