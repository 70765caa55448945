/**
 * Groups containers into workloads, and finds a selector for each. A workload is all containers of one network, or pods of
 * one namespace, with the same stable labels. No policy can tell them apart, and its selector matches no other container.
 *
 * Cost: workloads × workloads with the same identity. Pure.
 */
import type { LabelledContainer } from "../../../api/index.ts";
import { someOf } from "../../../base/text/index.ts";
import { type KubernetesPolicy, type Labels, scopeOf } from "../../../policy/index.ts";

export type Selector = NonNullable<KubernetesPolicy["spec"]["podSelector"]>;

export interface Workload extends Pick<LabelledContainer, "network" | "labels" | "identity" | "pod"> {
  readonly members: readonly LabelledContainer[];
}

export function workloadsOf(containers: readonly LabelledContainer[]): readonly Workload[] {
  const groups = Map.groupBy(containers, workloadKey);
  return [...groups]
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .flatMap(([, members]) => (members[0] ? { ...members[0], members } : []));
}

/** Equal for a workload and for all containers that belong to it. */
export function workloadKey(of: Pick<Workload, "network" | "labels" | "pod">): string {
  return JSON.stringify([placeOf(of), Object.entries(of.labels).sort()]);
}

/** Begins with the labels that name the workload, and adds others only to exclude another workload. */
export function selectorOf(workload: Workload, all: readonly Workload[]): Selector {
  const { labels, identity } = workload;
  const keys = [...identity];
  const agrees = (other: Labels, key: string) => labelOf(other, key) === labels[key];
  let rivals = all
    .filter((other) => other !== workload && placeOf(other) === placeOf(workload))
    .map((other) => other.labels)
    .filter((other) => keys.every((key) => agrees(other, key)));
  while (rivals.length > 0) {
    const [best] = Object.keys(labels)
      .map((key) => ({ key, left: rivals.filter((other) => agrees(other, key)) }))
      .sort((a, b) => a.left.length - b.left.length);
    if (!best || best.left.length === rivals.length) break;
    keys.push(best.key);
    rivals = best.left;
  }
  const matchExpressions = exclusions(labels, rivals);
  return {
    ...(keys.length > 0 && { matchLabels: Object.fromEntries(keys.map((key) => [key, labels[key] ?? ""])) }),
    ...(matchExpressions.length > 0 && { matchExpressions }),
  };
}

/**
 * Each rival has all of these labels, and a further one. `DoesNotExist` would be wrong, because the workload may have that
 * key with a value that is not stable.
 */
function exclusions(labels: Labels, rivals: readonly Labels[]): NonNullable<Selector["matchExpressions"]> {
  const further = rivals.flatMap((other) =>
    Object.entries(other)
      .filter(([key]) => labelOf(labels, key) === undefined)
      .slice(0, 1),
  );
  return [...Map.groupBy(further, ([key]) => key)].map(([key, entries]) => ({
    key,
    operator: "NotIn",
    values: [...new Set(entries.map(([, value]) => value))].sort(),
  }));
}

export function labelOf(labels: Labels, key: string): string | undefined {
  return Object.hasOwn(labels, key) ? labels[key] : undefined;
}

function placeOf({ network, pod }: Pick<Workload, "network" | "pod">): string {
  return pod ? scopeOf(pod) : network;
}

const listedMax = 5;

/** Returns the first few of the names, for a comment. */
export function listed(names: readonly string[]): string {
  return someOf([...new Set(names)].sort(), listedMax);
}
