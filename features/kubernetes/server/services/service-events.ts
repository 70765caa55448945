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

interface Reported {
  readonly notice: Notice;
  /** Monotonic. */
  writtenAtMs?: number;
}

export class ServiceEvents {
  readonly #client: DutyContext["client"];
  readonly #clock: Clock;
  readonly #passes: DutyRunner;
  /** By Service, and then by its UID and the message. */
  readonly #notices = new Map<string, ReadonlyMap<string, Reported>>();
  /** The warnings, and the other notices until they are written. */
  readonly #open = new Set<Reported>();

  constructor(context: Pick<DutyContext, "client" | "cluster" | "clock" | "log">) {
    this.#client = context.client;
    this.#clock = context.clock;
    this.#passes = new DutyRunner("write the Events of Services", context, () => this.#pass());
  }

  /** Replaces the notices of one Service. */
  set(key: string, notices: readonly Notice[]): void {
    const before = this.#notices.get(key);
    const after = new Map<string, Reported>();
    for (const notice of notices.slice(0, eventsPerServiceMax)) {
      const id = `${notice.service.uid} ${notice.message}`;
      after.set(id, before?.get(id) ?? { notice });
    }
    for (const [id, reported] of before ?? []) if (!after.has(id)) this.#open.delete(reported);
    if (after.size > 0) this.#notices.set(key, after);
    else this.#notices.delete(key);
    const added = [...after].filter(([id]) => !before?.has(id));
    for (const [, reported] of added) this.#open.add(reported);
    if (added.length > 0) this.#passes.request();
  }

  problems(): readonly Fault[] {
    const warnings = [...this.#open].map(({ notice }) => notice).filter(({ type }) => type === "Warning");
    return [
      ...warnings.map(({ service, message, fix = "correct that Service with kubectl" }) =>
        prefixed(`Service ${service.key}: `, faultOfMessage({ message, fix })),
      ),
      ...this.#passes.problems(),
    ];
  }

  close(): Promise<void> {
    this.#open.clear();
    return this.#passes.close();
  }

  async #pass(): Promise<"done"> {
    const errors: unknown[] = [];
    for (const reported of this.#open) {
      const nowMs = this.#clock.monotonicMs();
      const { notice, writtenAtMs = Number.NEGATIVE_INFINITY } = reported;
      if (nowMs - writtenAtMs < repeatAfterMs) continue;
      await this.#write(notice).then(
        () => {
          reported.writtenAtMs = nowMs;
          if (notice.type !== "Warning") this.#open.delete(reported);
        },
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
