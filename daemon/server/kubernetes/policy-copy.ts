/**
 * The duty that copies a cluster's NetworkPolicies into the store, from where agents get them like all other policies.
 *
 * Nothing is written before the first whole list, so a server that starts or is elected without the API server leaves the
 * stored policies in force. Every pass compares all policies with the store, so no pass depends on an earlier one.
 *
 * Cost: one read of the cluster's stored policies per pass. Changes during a pass share the next one.
 */
import { Backoff, type Timer } from "../../../base/clock/index.ts";
import { messageOf } from "../../../base/errors/index.ts";
import type { KubernetesObject, Watch } from "../../../kubernetes/index.ts";
import { ClusterPolicyWriter } from "../../../registry/index.ts";
import type { Duty, DutyContext } from "./duty.ts";

export const policyCopyLimits = {
  /** Interval at which a server compares the policies of a cluster with the store, which may have been restored. */
  policyCompareEveryMs: 60_000,
  /** Maximum delay before a failed copy of a cluster's policies is repeated. */
  policyRetryMaxMs: 5000,
} as const;

const retryMinMs = 100;
/** A store that elects a leader fails a few writes. */
const quietFailuresMax = 4;

export function copyPolicies(context: DutyContext): Duty {
  const path = "/apis/networking.k8s.io/v1/networkpolicies";
  return new PolicyCopy(context.client.watch({ path, read: withoutBookkeeping }), context);
}

/** Never throws, because a policy that is left out would open its pods. The writer handles an unreadable `spec`. */
function withoutBookkeeping({ metadata: { namespace, name }, spec }: KubernetesObject): object {
  return { metadata: { namespace, name }, spec };
}

type Policies = Pick<Watch<object>, "items" | "onChange" | "stop">;
type Context = Pick<DutyContext, "cluster" | "store" | "clock" | "log">;

export class PolicyCopy implements Duty {
  readonly #policies: Policies;
  readonly #context: Context;
  readonly #writer: ClusterPolicyWriter;
  readonly #backoff = new Backoff(retryMinMs, policyCopyLimits.policyRetryMaxMs);
  #running: Promise<void> | undefined;
  #next: Timer | undefined;
  #isDue = false;
  #isClosed = false;
  #failure: { readonly error: unknown; readonly count: number } | undefined;
  /** The unreadable policies that the log has named. */
  #logged = new Set<string>();

  /** The watch calls its listeners first after a whole list. */
  constructor(policies: Policies, context: Context) {
    this.#policies = policies;
    this.#context = context;
    this.#writer = new ClusterPolicyWriter(context);
    policies.onChange(() => this.#request());
  }

  problems(): readonly string[] {
    if (!this.#failure || this.#failure.count <= quietFailuresMax) return [];
    const [cause] = messageOf(this.#failure.error).split("; ");
    return [`changes of NetworkPolicies do not reach the nodes (${cause}); see the row store`];
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    this.#policies.stop();
    await this.#running;
    this.#next?.cancel();
  }

  #request(): void {
    this.#isDue = true;
    if (!this.#isClosed) this.#running ??= this.#run();
  }

  async #run(): Promise<void> {
    this.#next?.cancel();
    while (this.#isDue && !this.#isClosed) {
      this.#isDue = false;
      await this.#pass();
    }
    const delayMs = this.#failure ? this.#backoff.nextMs() : policyCopyLimits.policyCompareEveryMs;
    this.#next = this.#context.clock.setTimer(delayMs, () => this.#request());
    this.#running = undefined;
  }

  async #pass(): Promise<void> {
    const { cluster, log } = this.#context;
    try {
      const { unreadable } = await this.#writer.replace([...this.#policies.items.values()]);
      for (const { name: policy, problem } of unreadable.filter(({ name }) => !this.#logged.has(name)))
        log.warn({ cluster, policy, problem }, "a NetworkPolicy cannot be read, so it allows nothing");
      this.#logged = new Set(unreadable.map(({ name }) => name));
      this.#failure = undefined;
      this.#backoff.reset();
    } catch (error) {
      if (!this.#failure) log.warn({ cluster, error }, "copy the NetworkPolicies of a cluster; retrying");
      this.#failure = { error, count: (this.#failure?.count ?? 0) + 1 };
    }
  }
}
