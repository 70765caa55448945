/** Durations of HTTP requests by method and status. */
import { Durations } from "../../base/clock/index.ts";
import { durations, type Metric } from "./metric.ts";

/** Whether the request is a blocking query. Its duration says nothing about the server. */
export function mayWait(target = ""): boolean {
  return target.includes("=") && /[?&](?:index|hash)=/.test(target);
}

/** Returns the target of the same read, for which `mayWait` is false. */
export function withoutWait(target = ""): string {
  return target.replace(/(?<=[?&])(?:index|hash)=[^&]*&?/g, "");
}

export class ResponseTimes {
  readonly #byMethod = new Map<string, Map<number, Durations>>();

  note(method: string, status: number, ms: number): void {
    const byStatus = this.#byMethod.get(method) ?? new Map<number, Durations>();
    if (byStatus.size === 0) this.#byMethod.set(method, byStatus);
    const times = byStatus.get(status) ?? new Durations();
    if (times.count === 0) byStatus.set(status, times);
    times.note(ms);
  }

  read(): Metric {
    const values = [...this.#byMethod].flatMap(([method, byStatus]) =>
      [...byStatus].map(([status, value]) => ({ value, labels: { method, code: String(status) } })),
    );
    return durations("heddle.http.duration.seconds", "Time to answer HTTP requests", values);
  }
}
