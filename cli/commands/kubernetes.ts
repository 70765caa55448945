/** `heddle kubernetes prepare-store | supervise | check-removal | begin-removal | finish-removal`: the steps that the pods of the chart run. */
import { join } from "node:path";
import { parseCidr } from "../../base/addr/index.ts";
import { systemClock as clock } from "../../base/clock/index.ts";
import { FabricError } from "../../base/errors/index.ts";
import { count } from "../../base/text/index.ts";
import { apiSockets } from "../../daemon/index.ts";
import { KubernetesClient } from "../../features/index.ts";
import { connectServer } from "../connection.ts";
import { exitSoon } from "../exit.ts";
import type { Installation } from "../kubernetes/installation.ts";
import { assertNoPods, beginRemoval, finishRemoval } from "../kubernetes/removal.ts";
import { preparedText, prepareStore } from "../kubernetes/store-record.ts";
import { superviseServer } from "../kubernetes/supervisor.ts";
import { duration, type StoreFlags, storeAccess } from "../options.ts";
import { print } from "../print.ts";

interface ClusterFlags {
  readonly namespace: string;
  readonly kubeconfig?: string;
  readonly json?: boolean;
}

type NodeFlags = ClusterFlags & { readonly node: string };
type WaitFlags = { readonly timeout: string };

export async function prepare(flags: NodeFlags & StoreFlags): Promise<void> {
  const { node, store = `sqlite:${flags.dataDir}/store.sqlite` } = flags;
  const prepared = await inCluster(flags, (installation) =>
    prepareStore({ ...installation, node, store, access: storeAccess(flags), clock }),
  ).finally(exitSoon);
  print(flags, prepared, () => preparedText(prepared));
}

export async function supervise(
  command: readonly [string, ...string[]],
  flags: NodeFlags & { readonly service: string; readonly dataDir: string; readonly runDir: string },
): Promise<void> {
  const { node, service, dataDir, runDir } = flags;
  const ending = new AbortController();
  for (const name of ["SIGTERM", "SIGINT"]) process.on(name, () => ending.abort());
  const server = connectServer({ runDir, http: `unix:${join(runDir, apiSockets.server)}` });
  const say = (message: string) => print(flags, { message }, () => message);
  const own = { node, dataDir, command, service, server, clock, signal: ending.signal, say };
  await inCluster(flags, (installation) => superviseServer({ ...installation, ...own })).finally(exitSoon);
}

export async function check(flags: ClusterFlags & { readonly pool?: readonly string[] }): Promise<void> {
  const pools = flags.pool?.map((pool) => parseCidr(pool)) ?? [];
  await inCluster(flags, (installation) => assertNoPods(installation, pools));
  print(flags, { pods: 0 }, () => "no pod uses Heddle's network");
}

export async function begin(flags: NodeFlags & WaitFlags): Promise<void> {
  const { node } = flags;
  const timeoutMs = duration("--timeout", flags.timeout);
  await inCluster(flags, (installation) => beginRemoval({ ...installation, clock, timeoutMs }, node));
  print(flags, { node }, () => `Heddle is uninstalled, so node ${node} can be cleaned`);
}

export async function finish(flags: ClusterFlags & WaitFlags): Promise<void> {
  const timeoutMs = duration("--timeout", flags.timeout);
  const nodes = await inCluster(flags, (installation) =>
    finishRemoval({ ...installation, clock, timeoutMs }),
  );
  print(flags, { nodes }, () => `${count(nodes, "node is", "nodes are")} clean`);
}

async function inCluster<T>(
  { namespace, kubeconfig }: ClusterFlags,
  run: (installation: Installation) => Promise<T>,
): Promise<T> {
  if (kubeconfig === undefined && !process.env["KUBERNETES_SERVICE_HOST"])
    throw new FabricError(
      "CLI_USAGE",
      "reach the cluster: this command does not run in a pod; add --kubeconfig FILE",
    );
  const client = await KubernetesClient.open({ name: "kubernetes", kubeconfig, clock });
  try {
    return await run({ client, namespace });
  } finally {
    client.close();
  }
}
