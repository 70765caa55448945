/**
 * Warnings for registrations that are accepted although a part of them will not work. Each response contains the
 * warning in a header that other clients ignore. The log contains it once, because clients register repeatedly.
 */
import { registrationWarnings, type TxnOperation } from "../../registry/index.ts";

/** Registration warnings remembered, so that each is logged once. */
export const warningsMax = 1000;

export class Warnings {
  readonly #log: (warning: string) => void;
  readonly #logged = new Set<string>();

  constructor(log: (warning: string) => void = () => undefined) {
    this.#log = log;
  }

  /** Returns the headers for the response to a registration with these warnings. */
  headers(warnings: readonly string[]): Readonly<Record<string, string>> {
    for (const warning of warnings) this.#logOnce(warning);
    return warnings.length === 0 ? {} : { "X-Heddle-Warning": asciiOf(warnings.join("; ").slice(0, 1000)) };
  }

  /** Returns the same for the services that a transaction writes. */
  onWrites(operations: readonly TxnOperation[]): Readonly<Record<string, string>> {
    return this.headers(
      operations.flatMap((one) => {
        if (one.kind !== "service" || (one.verb !== "set" && one.verb !== "cas")) return [];
        return registrationWarnings(one.record);
      }),
    );
  }

  #logOnce(warning: string): void {
    if (this.#logged.has(warning)) return;
    if (this.#logged.size >= warningsMax) this.#logged.clear();
    this.#logged.add(warning);
    this.#log(warning);
  }
}

/** Header values allow no other characters. */
function asciiOf(text: string): string {
  return text.replace(/[^ -~]/g, (char) => `\\u${char.charCodeAt(0).toString(16).padStart(4, "0")}`);
}
