/** Finds the nodes and servers that lack a feature, and words the refusal. Pure; one pass over the nodes per feature. */
import { FabricError } from "../../base/errors/index.ts";
import type { NodeRecord, Release, ServerRecord } from "../../registry/index.ts";
import { type Capability, capabilitiesInUse, type FabricUse, featureOf } from "./capabilities.ts";
import { offers, releaseOfNode, releaseOfServer, unknownVersion } from "./peer-release.ts";

export interface Member extends Release {
  readonly role: "node" | "server";
  readonly name: string;
}

export interface Shortfall {
  readonly capability: Capability;
  readonly members: readonly Member[];
}

/** Maximum number of members that one message names. */
const namedMax = 5;

/** Includes nodes that are down, because their containers keep running under the rules of their last agent. */
export function membersOf(nodes: Iterable<NodeRecord>, servers: readonly ServerRecord[] = []): Member[] {
  const members = servers.map(
    (server): Member => ({ role: "server", name: server.name, ...releaseOfServer(server) }),
  );
  for (const { name, fabric } of nodes)
    if (fabric) members.push({ role: "node", name, ...releaseOfNode(fabric) });
  return members;
}

export function findShortfalls(use: FabricUse, all: readonly Member[]): Shortfall[] {
  return capabilitiesInUse(use).flatMap((capability) => {
    const { isServerOnly = false } = featureOf(capability);
    const concerned = all.filter(({ role }) => !isServerOnly || role === "server");
    const members = concerned.filter((member) => !offers(member, capability));
    return members.length > 0 ? [{ capability, members }] : [];
  });
}

/** For example "node h2 (0.1.0) lacks network policies". */
export function describeShortfall({ capability, members }: Shortfall): string {
  const named = members.slice(0, namedMax).map(describeMember).join(", ");
  const more = members.length > namedMax ? ` and ${members.length - namedMax} more` : "";
  return `${named}${more} ${members.length === 1 ? "lacks" : "lack"} ${featureOf(capability).title}`;
}

/** @throws CONTROL_CAPABILITY_MISSING if a member lacks a feature that `use` needs */
export function assertOffered(action: string, use: FabricUse, all: readonly Member[]): void {
  const [shortfall] = findShortfalls(use, all);
  if (!shortfall) return;
  const { capability, members } = shortfall;
  const named = (kind: Member["role"]) => members.filter(({ role }) => role === kind).map(({ name }) => name);
  throw new FabricError(
    "CONTROL_CAPABILITY_MISSING",
    `${action}: ${describeShortfall(shortfall)}; upgrade first, or remove a retired node with \`heddle node forget\``,
    { details: { capability, nodes: named("node"), servers: named("server") } },
  );
}

function describeMember({ role, name, version }: Member): string {
  return `${role} ${name} (${version === unknownVersion ? "joined through an earlier server" : version})`;
}
