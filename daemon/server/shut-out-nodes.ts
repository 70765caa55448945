/**
 * The ephemeral machines that the fabric has forgotten, and that cannot join again, usually because their token was removed
 * or has ended. The store has no record of them, so their refused certificates are the only evidence. Those are signed by the
 * fabric, so an unauthenticated client cannot cause this problem.
 */
import type { Clock } from "../../base/clock/index.ts";
import type { Problem } from "../../base/problems/index.ts";

/** A machine with a valid token has joined again by then, and a revoked one has stopped trying. */
const reportAfterMs = 15_000;
/** A refused agent tries each of its servers within this time. */
const forgetAfterMs = 60_000;
/** Per owner, so that the machines of one tenant cannot hide those of another. */
const nodesMax = 1000;

interface Refusals {
  readonly firstAtMs: number;
  readonly lastAtMs: number;
  readonly tenant: string | undefined;
}

export class ShutOutNodes {
  readonly #clock: Clock;
  readonly #isLive: (node: string) => boolean;
  readonly #refused = new Map<string, Refusals>();

  constructor(clock: Clock, isLive: (node: string) => boolean) {
    this.#clock = clock;
    this.#isLive = isLive;
  }

  noteRefusal({ name, tenant }: { readonly name: string; readonly tenant?: string }): void {
    this.#forgetOld();
    const nowMs = this.#clock.monotonicMs();
    const earlier = this.#refused.get(name);
    const ofOwner = () => [...this.#refused.values()].filter((each) => each.tenant === tenant);
    if (earlier || ofOwner().length < nodesMax)
      this.#refused.set(name, { firstAtMs: earlier?.firstAtMs ?? nowMs, lastAtMs: nowMs, tenant });
  }

  /** Returns one problem per owner, because each needs a token of its own. */
  problems(): Problem[] {
    this.#forgetOld();
    const lasting = [...this.#refused].filter(([, each]) => each.lastAtMs - each.firstAtMs >= reportAfterMs);
    return [...Map.groupBy(lasting, ([, { tenant }]) => tenant)].map(([tenant, refused]) => {
      const nodes = refused.map(([node]) => node).toSorted();
      return { code: "nodes-shut-out", ...(tenant && { subject: tenant }), facts: { nodes, tenant } };
    });
  }

  #forgetOld(): void {
    const oldestMs = this.#clock.monotonicMs() - forgetAfterMs;
    for (const [node, { lastAtMs }] of this.#refused)
      if (lastAtMs < oldestMs || this.#isLive(node)) this.#refused.delete(node);
  }
}
