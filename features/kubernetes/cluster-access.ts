/** The code for Kubernetes clusters that agents and servers share: names, the client, and the row of the status. */
import { createHash } from "node:crypto";
import { type ComponentStatus, statusRow } from "../../api/index.ts";
import { describeFault, type Fault, faultOfMessage, prefixed } from "../../base/errors/index.ts";
import { formatNumber } from "../../base/text/index.ts";
import type { ClusterOptions, ProcessContext } from "../../daemon/process/index.ts";
import type { KubernetesClient } from "./client/client.ts";

/** The audience of the tokens with which nodes join. The API server does not accept such a token for requests. */
export const joinAudience = "heddle";

/** The ConfigMap, in the namespace of the agents, from which a new node learns the fabric's authorities. */
export const authorityMap = { name: "heddle-authority", key: "ca.crt" } as const;

const labelMax = 63;
const hashLength = 8;

/** Returns the name in the fabric, which is one DNS label, for a node of Kubernetes, whose name may be a domain name. */
export function nodeNameInFabric(kubernetesName: string): string {
  const label = kubernetesName.replaceAll(".", "-");
  if (label.length <= labelMax) return label;
  const hash = createHash("sha256").update(kubernetesName).digest("hex").slice(0, hashLength);
  return `${label.slice(0, labelMax - hashLength - 1)}-${hash}`;
}

/** @throws KUBERNETES_CONFIG_INVALID, FILES_READ_FAILED */
export async function openCluster(
  { name, kubeconfig }: ClusterOptions,
  { clock, log, teardown }: ProcessContext,
): Promise<KubernetesClient> {
  const { KubernetesClient } = await import("./client/client.ts");
  const onFailure = (error: unknown) => log.warn({ error, cluster: name }, "watch Kubernetes; retrying");
  const client = await KubernetesClient.open({ name, kubeconfig, clock, onFailure });
  teardown.add(`cluster ${name}`, () => client.close());
  return client;
}

/** Returns a row for the watches of a cluster. It names the first problem; the details have all. */
export function clusterRow(
  name: string,
  client: Pick<KubernetesClient, "name" | "watchStates">,
  otherProblems: readonly Fault[] = [],
): ComponentStatus {
  const watches = client.watchStates();
  const problems = [
    ...watches.flatMap(({ problem, fix }) => (problem ? faultOfMessage({ message: problem, fix }) : [])),
    ...otherProblems,
  ];
  const details = { cluster: client.name, watches, problems: problems.map(describeFault) };
  const facts = problems[0] && ({ kind: "failed", ...prefixed("", problems[0]) } as const);
  if (facts) return statusRow(name, [{ code: "kubernetes-failing", facts }], { details });
  const row = (state: "ok" | "starting", summary: string) => ({ name, state, summary, details });
  const waiting = watches.filter(({ synced }) => !synced).map(({ resource }) => resource);
  if (waiting.length > 0) return row("starting", `listing ${waiting.join(", ")}`);
  if (watches.length === 0) return row("ok", "another server watches this cluster");
  const counts = watches.map(({ resource, objects }) => `${resource} (${formatNumber(objects)})`);
  return row("ok", `watching ${counts.join(", ")}`);
}
