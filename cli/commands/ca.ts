/** `heddle ca show | status | rotate | reset`: the certificate authority of the fabric. */

import { FabricError } from "../../base/errors/index.ts";
import { count } from "../../base/text/index.ts";
import { keyOfServer } from "../../control/index.ts";
import { connect, connectServer } from "../connection.ts";
import type { RemoteOptions } from "../options.ts";
import { print, printSecret } from "../print.ts";
import { reachableServers } from "../setup/line-addresses.ts";
import { table } from "../table.ts";

/** The servers may have to settle, and to restart their etcd. */
const resetTimeoutMs = 180_000;

export async function show(options: RemoteOptions): Promise<void> {
  const roots = await connect(options).authorities();
  print(options, roots, () => roots.Roots.map(({ RootCert }) => RootCert.trim()).join("\n"));
}

export async function status(options: RemoteOptions): Promise<void> {
  const found = await connectServer(options).authorityStatus();
  const { step, authorities, nodes, waitsFor, stepUntilMs } = found;
  print(options, found, () => {
    const shown = table(
      ["AUTHORITY", "ROLE", "UNTIL"],
      authorities.map(({ fingerprint, role, untilMs }) => [fingerprint, role, timeOf(untilMs)]),
    );
    const steps = {
      steady: "no rotation in progress",
      distributing: "distributing the next authority to all nodes",
      moving: "replacing the certificates of the nodes",
    };
    const remaining =
      stepUntilMs === undefined ? "" : `; waiting for ${waitsFor} of them until ${timeOf(stepUntilMs)}`;
    return `${shown}\n\n${steps[step]}; ${count(nodes, "node has", "nodes have")} a certificate${remaining}`;
  });
}

export async function rotate(options: RemoteOptions): Promise<void> {
  await connectServer(options).rotateAuthority();
  print(
    options,
    { rotating: true },
    () => "rotation started: the next authority is being distributed; `heddle ca status` shows the progress",
  );
}

export async function reset(options: RemoteOptions & { readonly force?: boolean }): Promise<void> {
  if (!options.force) {
    throw new FabricError(
      "CLI_USAGE",
      "reset the authority: this disconnects every node until its agent starts with the printed token; if the store was lost, restore its backup instead; otherwise add --force to confirm",
    );
  }
  const client = connectServer({ ...options, timeoutMs: resetTimeoutMs });
  const token = await client.resetAuthority();
  const server = (await reachableServers(client))?.[0];
  const { usesLeft, expiresAtMs, readmits, id } = token;
  const known = readmits
    ? "known nodes may join with any key"
    : "known nodes must join with their current key";
  const after = readmits
    ? `\nWhen all nodes have joined, revoke the token:\n  heddle token rm ${id}`
    : "\nIf the servers have lost their store, they refuse nodes with containers. Restore its backup instead:\n  heddle snapshot restore FILE";
  // With this token, root on a tenant's machine could join a node of the operator.
  const machines = Map.groupBy(await client.nodes().catch(() => []), ({ tenant }) => tenant);
  const ofTenants = [...machines].flatMap(([tenant, { length }]) =>
    tenant
      ? `\nFor the machines of tenant ${tenant}, create their own token:\n  heddle token create --tenant ${tenant} --uses ${length} --ttl 24h${readmits ? " --readmit" : ""}`
      : [],
  );
  printSecret(
    options,
    token,
    `The token admits ${count(usesLeft, "node")} of the operator until ${timeOf(expiresAtMs)}; ${known}. Nodes keep their addresses:\n  heddle agent --server ${server ? keyOfServer(server) : "HOST:8502"} --join-token TOKEN${ofTenants.join("")}${after}`,
  );
}

function timeOf(ms: number): string {
  return new Date(ms).toISOString();
}
