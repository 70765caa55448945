/**
 * The duty that copies a cluster's NetworkPolicies into the store, from where agents get them like all other policies.
 *
 * Nothing is written before the first whole list, so a server that starts or is elected without the API server leaves the
 * stored policies in force. Every pass compares all policies with the store, so no pass depends on an earlier one.
 *
 * Kubernetes stores the policies of one `kubectl apply` one by one. A pass therefore waits until they have stopped arriving,
 * and nodes get them together.
 *
 * Cost: one read of the cluster's stored policies per pass. Changes during a pass share the next one.
 */
import type { Timer } from "../../../base/clock/index.ts";
import { count } from "../../../base/text/index.ts";
import { isOwnAnnotation } from "../../../policy/index.ts";
import { ClusterPolicyWriter } from "../../../registry/index.ts";
import type { KubernetesObject } from "../client/objects/object.ts";
import type { Watch } from "../client/watch.ts";
import { DutyRunner } from "../duty-runner.ts";
import type { Duty, DutyContext } from "./duty.ts";

export const policyCopyLimits = {
  /** Pause after a change of Kubernetes' policies; further changes within it take effect together with it. */
  policyQuietMs: 250,
  /** Maximum delay of a change of Kubernetes' policies while further ones keep arriving. */
  policyGatherMs: 3000,
} as const;

export function copyPolicies(context: DutyContext): Duty {
  const path = "/apis/networking.k8s.io/v1/networkpolicies";
  return copyWatchedPolicies(context.client.watch({ path, read: withoutBookkeeping }), context);
}

/** Never throws, because a policy that is left out would open its pods. The writer handles an unreadable `spec`. */
function withoutBookkeeping({ metadata: { namespace, name, annotations }, spec }: KubernetesObject): object {
  const own = Object.entries(annotations ?? {}).filter(([key]) => isOwnAnnotation(key));
  return { metadata: { namespace, name, annotations: Object.fromEntries(own) }, spec };
}

export function copyWatchedPolicies(
  policies: Pick<Watch<object>, "items" | "onChange" | "stop">,
  context: Pick<DutyContext, "cluster" | "store" | "clock" | "log">,
): Required<Duty> {
  const { cluster, clock, log } = context;
  const writer = new ClusterPolicyWriter(context);
  let logged = new Set<string>();
  let ignored: readonly string[] = [];
  /** The policies at the end of the last burst. A retry must not copy the first half of the next one. */
  let gathered: readonly object[] = [];
  let burst: { readonly untilMs: number; readonly timer: Timer } | undefined;
  const passes = new DutyRunner("copy NetworkPolicies", context, async () => {
    const { unreadable, ...copied } = await writer.replace(gathered);
    ignored = copied.ignored;
    for (const { name: policy, problem } of unreadable.filter(({ name }) => !logged.has(name)))
      log.warn({ cluster, policy, problem }, "a NetworkPolicy cannot be read, so it allows nothing");
    logged = new Set(unreadable.map(({ name }) => name));
    return "done";
  });
  // The first call follows a whole list.
  policies.onChange(() => {
    const nowMs = clock.monotonicMs();
    const untilMs = burst?.untilMs ?? nowMs + policyCopyLimits.policyGatherMs;
    burst?.timer.cancel();
    const timer = clock.setTimer(
      Math.max(0, Math.min(policyCopyLimits.policyQuietMs, untilMs - nowMs)),
      () => {
        burst = undefined;
        gathered = [...policies.items.values()];
        passes.request();
      },
    );
    burst = { untilMs, timer };
  });
  return {
    problems: () => [
      ...passes.problems(),
      ...ignored.slice(0, 1).map((first) => ({
        summary: `${count(ignored.length, "annotation")} of NetworkPolicies without effect: ${first}`,
        fix: "correct that NetworkPolicy with kubectl",
      })),
    ],
    close() {
      policies.stop();
      burst?.timer.cancel();
      return passes.close();
    },
  };
}
