/**
 * Sends the node's report to its server: after each welcome, and when it has changed. The report is a JSON object with
 * the shares of all parts (hook `report`). A share that makes it too large is left out, the largest first.
 *
 * Cost: an unchanged report sends nothing.
 */
import { type Clock, every, type Timer } from "../../../base/clock/index.ts";
import { type ControlClient, controlServerLimits } from "../../../control/index.ts";
import { reportLimits } from "../../process/limits.ts";
import type { Log } from "../../process/log.ts";
import type { ConnectionHooks } from "./hooks.ts";

export interface NodeReporterOptions {
  readonly client: Pick<ControlClient, "report" | "onState">;
  readonly parts: readonly Pick<ConnectionHooks, "report">[];
  readonly clock: Clock;
  readonly log: Pick<Log, "error">;
}

export class NodeReporter {
  readonly #options: NodeReporterOptions;
  #sent: string | undefined;
  #periodic: Timer | undefined;
  #soon: Timer | undefined;
  /** Logged when it first appears. */
  #failure = "";

  constructor(options: NodeReporterOptions) {
    this.#options = options;
  }

  start(): void {
    const { client, clock } = this.#options;
    this.#periodic = every(reportLimits.reportEveryMs, clock, () => this.#send());
    client.onState(() => {
      this.#sent = undefined;
      this.#send();
    });
    this.#send();
  }

  changed(): void {
    if (!this.#periodic) return;
    this.#soon ??= this.#options.clock.setTimer(reportLimits.reportDelayMs, () => {
      this.#soon = undefined;
      this.#send();
    });
  }

  close(): void {
    this.#periodic?.cancel();
    this.#periodic = undefined;
    this.#soon?.cancel();
  }

  #send(): void {
    if (!this.#periodic) return;
    const json = this.#collect();
    if (json !== this.#sent) this.#options.client.report(json);
    this.#sent = json;
  }

  #collect(): string {
    const { parts, log } = this.#options;
    const failures: unknown[] = [];
    const shares = parts.flatMap((part) => {
      try {
        return Object.entries(part.report?.() ?? {}).map(([name, value]) => ({
          name,
          text: JSON.stringify({ [name]: value ?? null }).slice(1, -1),
        }));
      } catch (error) {
        failures.push(error);
        return [];
      }
    });
    const print = () => `{${shares.map(({ text }) => text).join(",")}}`;
    shares.sort((a, b) => a.text.length - b.text.length);
    while (Buffer.byteLength(print()) > controlServerLimits.reportMaxBytes)
      failures.push(new RangeError(`share "${shares.pop()?.name}" exceeds the limit reportMaxBytes`));
    if (failures.length > 0 && failures.join() !== this.#failure)
      log.error({ error: failures[0] }, "report the state of this node; a share is left out");
    this.#failure = failures.join();
    return print();
  }
}
