/**
 * The check and the two waits of a removal from a cluster. A node is purged only after the agents' DaemonSet is deleted, so neither an
 * upgrade nor a deleted pod can cause it. An error of the API server never counts as a deletion.
 */
import { type Cidr, cidrContains, parseIp } from "../../base/addr/index.ts";
import type { Clock } from "../../base/clock/index.ts";
import { FabricError, isFabricError } from "../../base/errors/index.ts";
import { count, someOf } from "../../base/text/index.ts";
import { type Installation, ifFound, podsPath } from "./installation.ts";

export interface RemovalOptions extends Installation {
  readonly clock: Clock;
  readonly timeoutMs: number;
}

interface DaemonSet {
  readonly status: {
    readonly observedGeneration?: number;
    readonly desiredNumberScheduled: number;
    readonly numberReady: number;
  };
}

interface PodList {
  readonly metadata: { readonly continue?: string };
  readonly items: readonly {
    readonly metadata: { name: string; namespace: string };
    readonly spec: { nodeName?: string; hostNetwork?: boolean };
    readonly status: { podIP?: string };
  }[];
}

const pollMs = 1000;

/** Without `pools`, every pod with a network of its own counts. @throws CLI_CONFLICT if a removal would disconnect a pod */
export async function assertNoPods({ client }: Installation, pools: readonly Cidr[]): Promise<void> {
  const isInPools = (ip: string) =>
    pools.length === 0 || pools.some((pool) => cidrContains(pool, parseIp(ip)));
  const query = new URLSearchParams({
    limit: "100",
    fieldSelector: "status.phase!=Succeeded,status.phase!=Failed",
  });
  do {
    const page = (await client.request("GET", `/api/v1/pods?${query}`)) as PodList;
    const names = page.items
      .filter(({ spec, status }) => !spec.hostNetwork && status.podIP && isInPools(status.podIP))
      .map(({ metadata }) => `${metadata.namespace}/${metadata.name}`);
    if (names.length > 0)
      throw new FabricError(
        "CLI_CONFLICT",
        `remove Heddle: pods such as ${someOf(names)} would lose their network`,
        {
          fix: "delete these pods or their workloads first; `helm uninstall --no-hooks` leaves them connected for a new installation, and `helm rollback` to the last revision of `helm history` keeps this one",
        },
      );
    query.set("continue", page.metadata.continue ?? "");
  } while (query.get("continue"));
}

/** Waits until Heddle is uninstalled and its pods on the node have ended. @throws CLI_CONFLICT */
export function beginRemoval(options: RemovalOptions, node: string): Promise<void> {
  return waitFor(options, `clean node ${node}`, async () => {
    if (await daemonSet(options, "heddle-agent"))
      return "the DaemonSet heddle-agent exists; uninstall Heddle first, or delete the DaemonSet heddle-removal";
    const [pod] = await pods(options, "agent,server", `spec.nodeName=${node}`);
    return pod && `the pod ${pod.metadata.name} still runs; delete it`;
  });
}

/** Waits until all nodes are clean. The store and its record stay. Returns their number. @throws CLI_CONFLICT */
export async function finishRemoval(options: RemovalOptions): Promise<number> {
  let clean = 0;
  await waitFor(options, "remove Heddle", async () => {
    const status = (await daemonSet(options, "heddle-removal"))?.status;
    if (!status?.observedGeneration) return "the DaemonSet heddle-removal has not started; apply it";
    clean = status.numberReady;
    if (clean === status.desiredNumberScheduled) return undefined;
    const waiting = await pods(options, "removal", "status.phase!=Running");
    const nodes = someOf(waiting.map(({ spec }) => spec.nodeName ?? "unscheduled"));
    return `${count(status.desiredNumberScheduled - clean, "node is", "nodes are")} not clean (${nodes}); start or delete them, and repeat the removal`;
  });
  return clean;
}

function daemonSet({ client, namespace }: Installation, name: string): Promise<DaemonSet | undefined> {
  return ifFound(client.request("GET", `/apis/apps/v1/namespaces/${namespace}/daemonsets/${name}`));
}

async function pods(installation: Installation, components: string, fieldSelector: string) {
  const labelSelector = `app.kubernetes.io/name=heddle,app.kubernetes.io/component in (${components})`;
  const path = `${podsPath(installation)}?${new URLSearchParams({ labelSelector, fieldSelector })}`;
  return ((await installation.client.request("GET", path)) as PodList).items;
}

/** `obstacle` returns the cause and the fix while the wait must go on. */
async function waitFor(
  { clock, timeoutMs }: RemovalOptions,
  action: string,
  obstacle: () => Promise<string | undefined>,
): Promise<void> {
  const deadlineMs = clock.monotonicMs() + timeoutMs;
  for (;;) {
    const isLast = clock.monotonicMs() >= deadlineMs;
    try {
      const found = await obstacle();
      if (found === undefined) return;
      if (isLast) throw new FabricError("CLI_CONFLICT", `${action}: ${found}`);
    } catch (error) {
      // A new RoleBinding takes effect after a moment.
      const isPassing =
        isFabricError(error, "KUBERNETES_UNAVAILABLE") || isFabricError(error, "KUBERNETES_FORBIDDEN");
      if (isLast || !isPassing) throw error;
    }
    await clock.sleep(pollMs);
  }
}
