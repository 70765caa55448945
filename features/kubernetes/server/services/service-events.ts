/**
 * Writes notices as Events of their Services, where `kubectl describe service` shows them. Kubernetes deletes an Event after
 * an hour, so a warning that still applies is repeated.
 *
 * Source: Kubernetes API reference, core/v1 Event.
 */
import type { Clock } from "../../../../base/clock/index.ts";
import {
  type Fault,
  faultOfMessage,
  isFabricError,
  messageOf,
  prefixed,
} from "../../../../base/errors/index.ts";
import { DutyRunner } from "../../duty-runner.ts";
import type { Notice } from "../../services/catalog-entries.ts";
import type { DutyContext } from "../duty.ts";

const repeatAfterMs = 30 * 60_000;
/** Maximum number of Events per Service at one time; the others follow as these are resolved. */
const eventsPerServiceMax = 8;

export class ServiceEvents {
  readonly #client: DutyContext["client"];
  readonly #clock: Clock;
  readonly #passes: DutyRunner;
  /** Monotonic time at which each current notice was written. */
  readonly #written = new Map<string, number>();
  #notices: ReadonlyMap<string, Notice> = new Map();

  constructor(context: Pick<DutyContext, "client" | "cluster" | "clock" | "log">) {
    this.#client = context.client;
    this.#clock = context.clock;
    this.#passes = new DutyRunner("write the Events of Services", context, () => this.#pass());
  }

  /** Replaces all notices. */
  set(notices: readonly Notice[]): void {
    const byService = Map.groupBy(notices, ({ service }) => service.uid);
    const kept = [...byService.values()].flatMap((own) => own.slice(0, eventsPerServiceMax));
    this.#notices = new Map(kept.map((notice) => [`${notice.service.uid} ${notice.message}`, notice]));
    for (const key of this.#written.keys()) if (!this.#notices.has(key)) this.#written.delete(key);
    this.#passes.request();
  }

  problems(): readonly Fault[] {
    const warnings = [...this.#notices.values()].filter(({ type }) => type === "Warning");
    return [
      ...warnings.map(({ service, message, fix = "correct that Service with kubectl" }) =>
        prefixed(`Service ${service.key}: `, faultOfMessage({ message, fix })),
      ),
      ...this.#passes.problems(),
    ];
  }

  close(): Promise<void> {
    this.#notices = new Map();
    return this.#passes.close();
  }

  async #pass(): Promise<"done"> {
    const errors: unknown[] = [];
    for (const [key, notice] of this.#notices) {
      const nowMs = this.#clock.monotonicMs();
      const writtenAtMs = this.#written.get(key);
      const isDue =
        writtenAtMs === undefined || (notice.type === "Warning" && nowMs - writtenAtMs >= repeatAfterMs);
      if (!isDue || !this.#notices.has(key)) continue;
      await this.#write(notice).then(
        () => this.#written.set(key, nowMs),
        (error: unknown) => {
          // A namespace whose quota refuses Events must not hold up the others.
          if (isFabricError(error, "KUBERNETES_UNAVAILABLE")) throw error;
          errors.push(error);
        },
      );
    }
    if (errors.length > 0) throw errors[0];
    return "done";
  }

  async #write({ service: { namespace, name, uid }, type, reason, message }: Notice): Promise<void> {
    const now = new Date(this.#clock.wallMs()).toISOString();
    try {
      await this.#client.request("POST", `/api/v1/namespaces/${namespace}/events`, {
        metadata: { generateName: `${name}-` },
        involvedObject: { apiVersion: "v1", kind: "Service", namespace, name, uid },
        source: { component: "heddle" },
        type,
        reason,
        message,
        count: 1,
        firstTimestamp: now,
        lastTimestamp: now,
      });
    } catch (error) {
      // A namespace that is being deleted accepts no new objects.
      const isDeleted =
        isFabricError(error, "KUBERNETES_NOT_FOUND") || /being terminated/.test(messageOf(error));
      if (!isDeleted) throw error;
    }
  }
}
