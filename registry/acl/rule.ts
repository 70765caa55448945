/** ACL rules as in Consul: the rules of a policy, and how levels of access compare. */

/** In ascending order; `deny` allows nothing, and `list` exists for keys only. */
export type Access = "deny" | "read" | "list" | "write";

/** Resources with names: a rule applies to one name or to all names with a prefix. */
export const namedResources = ["agent", "event", "key", "node", "query", "service", "session"] as const;
export type NamedResource = (typeof namedResources)[number];

/** Resources that exist once. */
export const soleResources = ["acl", "operator"] as const;
export type SoleResource = (typeof soleResources)[number];

export type Resource = NamedResource | SoleResource;

export interface Rule {
  readonly resource: Resource;
  readonly match: "exact" | "prefix";
  /** "" for resources that exist once. */
  readonly name: string;
  readonly access: Access;
}

/** Names of these resources are case-insensitive; names of keys, events and queries are not. */
const foldedResources: ReadonlySet<Resource> = new Set(["agent", "node", "service", "session"]);

/** Returns the name in the form used for comparison. */
export function comparedName(resource: Resource, name: string): string {
  return foldedResources.has(resource) ? name.toLowerCase() : name;
}

const levels = { deny: 0, read: 1, list: 2, write: 3 } as const;

export function contains(granted: Access, required: Access): boolean {
  return levels[granted] >= levels[required];
}

/** Combines two rules for the same name: `deny` wins, else the higher level of access. */
export function stronger(a: Access, b: Access): Access {
  if (a === "deny" || b === "deny") return "deny";
  return contains(a, b) ? a : b;
}
