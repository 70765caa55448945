/** Durations of HTTP requests by method and status. */
import { Durations } from "../../base/clock/index.ts";
import { durations, type Metric } from "./metric.ts";

/** Whether the request is a blocking query. Its duration says nothing about the server. */
export function mayWait(target = ""): boolean {
  return /[?&](?:index|hash)=/.test(target);
}

/** Returns the target of the same read, for which `mayWait` is false. */
export function withoutWait(target = ""): string {
  return target.replace(/(?<=[?&])(?:index|hash)=[^&]*&?/g, "");
}

export class ResponseTimes {
  /** By method and status, such as `GET 200`. */
  readonly #byOutcome = new Map<string, Durations>();

  note(method: string, status: number, ms: number): void {
    const outcome = `${method} ${status}`;
    const times = this.#byOutcome.get(outcome) ?? new Durations();
    if (times.count === 0) this.#byOutcome.set(outcome, times);
    times.note(ms);
  }

  read(): Metric {
    const values = [...this.#byOutcome].map(([outcome, value]) => {
      const [method = "", code = ""] = outcome.split(" ");
      return { value, labels: { method, code } };
    });
    return durations("heddle.http.duration.seconds", "Time to answer HTTP requests", values);
  }
}
