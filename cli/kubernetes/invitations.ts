/**
 * The Secret through which running servers invite the nodes of `server.nodes` that are no members of their etcd. It has one
 * token per such node, and none while the fabric is complete.
 *
 * Helm lists the nodes in an annotation of the Secret. An argument of the pods would not do: a rollout waits for the new
 * server, which waits for an invitation from the pods that are not replaced yet.
 */
import type { ApiClient, ServerList } from "../../api/index.ts";
import { isFabricError } from "../../base/errors/index.ts";
import { parseServerToken } from "../../control/index.ts";
import type { KubernetesObject } from "../../features/index.ts";
import { type Installation, ifFound } from "./installation.ts";

export interface Invitations {
  readonly nodes: readonly string[];
  /** By the name of the node. */
  readonly tokens: ReadonlyMap<string, string>;
  readonly resourceVersion: string;
}

interface Secret extends KubernetesObject {
  readonly data?: Readonly<Record<string, string>>;
}

interface NodeObject {
  readonly status: { readonly addresses?: readonly { readonly address: string }[] };
}

const tokenTtlMs = 600_000;
const secretPath = ({ namespace }: Installation) =>
  `/api/v1/namespaces/${namespace}/secrets/heddle-invitations`;

/** @throws errors of the API server */
export async function readInvitations(installation: Installation): Promise<Invitations> {
  const { metadata, data = {} } = (await installation.client.request(
    "GET",
    secretPath(installation),
  )) as Secret;
  const tokens = Object.entries(data).map(([node, text]) => [node, atob(text)] as const);
  const nodes = metadata.annotations?.["heddle.io/server-nodes"]?.split(",") ?? [];
  return { nodes, tokens: new Map(tokens), resourceVersion: metadata.resourceVersion };
}

/**
 * Gives each missing node a valid token, and revokes all others. Every server does this; the version of the Secret decides
 * between them. @throws errors of the API server and of Heddle's server
 */
export async function updateInvitations(
  installation: Installation & { readonly node: string },
  server: Pick<ApiClient, "json" | "tokens" | "createToken" | "removeToken">,
): Promise<void> {
  const { nodes, tokens, resourceVersion } = await readInvitations(installation);
  const { hasQuorum, servers } = await server.json<ServerList>("GET", "/v1/heddle/servers");
  if (!hasQuorum) return;
  const missing = await missingNodes(installation, nodes, servers);
  if (missing.length === 0 && tokens.size === 0) return;

  const valid = new Set((await server.tokens()).map(({ id }) => id));
  const data: Record<string, string | null> = {};
  const needless: string[] = [];
  for (const [node, token] of tokens) {
    const { id } = parseServerToken(token);
    if (valid.has(id) && missing.includes(node)) continue;
    if (valid.has(id)) needless.push(id);
    data[node] = null;
  }
  const created: string[] = [];
  try {
    for (const node of missing.filter((each) => !tokens.has(each) || data[each] === null)) {
      const { id, token } = await server.createToken({ role: "server", uses: 1, ttlMs: tokenTtlMs });
      created.push(id);
      data[node] = btoa(token);
    }
    if (Object.keys(data).length > 0)
      await installation.client.request("PATCH", secretPath(installation), {
        metadata: { resourceVersion },
        data,
      });
  } catch (error) {
    for (const id of created) await server.removeToken(id);
    if (isFabricError(error, "KUBERNETES_CONFLICT")) return;
    throw error;
  }
  for (const id of needless) await server.removeToken(id);
}

/** Compares addresses, because a member has the host's name, which need not be that of the node. */
async function missingNodes(
  { client, node: own }: Installation & { readonly node: string },
  nodes: readonly string[],
  servers: ServerList["servers"],
): Promise<readonly string[]> {
  const members = new Set<string | undefined>(servers.map(({ etcd }) => etcd?.address));
  const missing: string[] = [];
  for (const name of nodes.filter((each) => each !== own)) {
    const node = await ifFound<NodeObject>(client.request("GET", `/api/v1/nodes/${name}`));
    if (node && !node.status.addresses?.some(({ address }) => members.has(address))) missing.push(name);
  }
  return missing;
}
