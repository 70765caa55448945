/**
 * Performs the core's effects, one after the other. A newer effect for a service replaces a queued one, so the
 * queue never has more entries than there are services and checks.
 */

import { detach } from "../../../base/defects/index.ts";
import { type Fault, faultOf, isFabricError } from "../../../base/errors/index.ts";
import { KeyedQueue } from "../../../base/queue/index.ts";
import { registrationWarnings } from "../../../registry/index.ts";
import { isOwned } from "./owned.ts";
import type { Registration } from "./plan.ts";
import type { RegistrarLog, ServiceRegistry } from "./ports.ts";
import type { RegistrarEffect } from "./step.ts";

type Queued = Extract<RegistrarEffect, { kind: "register" | "deregister" | "status" }>;

/** `isKept`: only a check was refused, and the service is registered with that check critical. */
type OnRefused = (registration: Registration, why: Fault, isKept?: boolean) => void;

export class EffectQueue {
  readonly #registry: ServiceRegistry;
  readonly #log: RegistrarLog;
  readonly #onRefused: OnRefused;
  readonly #waiting = new Map<string, Queued>();
  /** One task per waiting effect; all have the same key. */
  readonly #queue = new KeyedQueue();

  constructor(registry: ServiceRegistry, log: RegistrarLog, onRefused: OnRefused) {
    this.#registry = registry;
    this.#log = log;
    this.#onRefused = onRefused;
  }

  push(effect: Queued): void {
    const key = keyOf(effect);
    const isReplaced = this.#waiting.delete(key);
    this.#waiting.set(key, effect);
    if (!isReplaced)
      detach(
        "register a container's services",
        this.#queue.run("", () => this.#performNext()),
      );
  }

  idle(): Promise<void> {
    return this.#queue.idle();
  }

  async #performNext(): Promise<void> {
    // Effects of the same step may still replace this one.
    await Promise.resolve();
    const [next] = this.#waiting;
    if (!next) return;
    const [key, effect] = next;
    this.#waiting.delete(key);
    try {
      await this.#carryOut(effect);
    } catch (error) {
      if (effect.kind === "register") {
        this.#onRefused(effect.registration, faultOf(error));
      } else if (!isGone(error)) {
        this.#log("error", `${effect.kind} for a container`, { error, key });
      }
    }
  }

  async #carryOut(effect: Queued): Promise<void> {
    switch (effect.kind) {
      case "register": {
        const { serviceId, definition } = effect.registration;
        const registered = this.#registered(serviceId);
        if (registered && !isOwned(registered)) {
          const why = { summary: "another program on this node registered the ID", fix: "choose another ID" };
          this.#onRefused(effect.registration, why);
          return;
        }
        const onFlawedCheck = (error: Error) => this.#onRefused(effect.registration, faultOf(error), true);
        await this.#registry
          .registerService(definition, { replaceChecks: true, onFlawedCheck })
          .catch(async (error) => {
            // The previous definition may publish what the current one no longer does.
            if (registered) await this.#registry.deregisterService(serviceId);
            throw error;
          });
        const warnings = effect.registration.kind === "service" ? registrationWarnings(definition) : [];
        for (const warning of warnings) this.#log("warn", warning, { serviceId });
        return;
      }
      case "deregister": {
        const registered = this.#registered(effect.serviceId);
        if (registered && isOwned(registered)) await this.#registry.deregisterService(effect.serviceId);
        return;
      }
      case "status":
        await this.#registry.setCheck(effect.checkId, effect.status, effect.output);
        return;
      default:
        effect satisfies never;
    }
  }

  #registered(serviceId: string) {
    return this.#registry.services().find(({ id }) => id === serviceId);
  }
}

function keyOf(effect: Queued): string {
  switch (effect.kind) {
    case "register":
      return `service ${effect.registration.serviceId}`;
    case "deregister":
      return `service ${effect.serviceId}`;
    case "status":
      return `check ${effect.checkId}`;
    default:
      return effect satisfies never;
  }
}

/** True if the registration was removed meanwhile, with its service or manually. */
function isGone(error: unknown): boolean {
  return (
    isFabricError(error, "REGISTRY_SERVICE_NOT_FOUND") || isFabricError(error, "REGISTRY_CHECK_NOT_FOUND")
  );
}
