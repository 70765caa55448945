/**
 * Writers and lock contenders on every host of a site that changes sides under faults. They work below one prefix at a time,
 * so each test has its own keys and its own lock.
 */
import { readFileSync, renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { waitFor } from "./command.ts";
import type { Host } from "./host.ts";

/** An acknowledged request. A tenure is the time in which its client was entitled to rely on the lock. */
export type ClientEvent = { readonly prefix: string; readonly sentMs: number } & (
  | { readonly kind: "write"; readonly key: string }
  | { readonly kind: "refusal" }
  | { readonly kind: "tenure"; readonly fromMs: number; readonly untilMs: number }
);

export class SwitchClients {
  readonly #hosts: readonly Host[];
  readonly #prefixFile: string;
  #prefix = "";

  /** The clients end with their hosts. */
  constructor(hosts: readonly [Host, ...Host[]]) {
    this.#hosts = hosts;
    this.#prefixFile = join(hosts[0].dataDir, "../client-prefix");
    this.use("start");
    const program = join(import.meta.dirname, "switch-client.ts");
    for (const host of hosts) {
      writeFileSync(eventFile(host), "");
      host.start([process.execPath, program, host.name, this.#prefixFile, eventFile(host)]);
    }
  }

  use(prefix: string): void {
    this.#prefix = prefix;
    writeFileSync(`${this.#prefixFile}.new`, prefix);
    renameSync(`${this.#prefixFile}.new`, this.#prefixFile);
  }

  /** Resolves when every host has answered a new write, and a new attempt to lock. */
  async progress(): Promise<void> {
    const sinceMs = Number(process.hrtime.bigint() / 1_000_000n);
    for (const host of this.#hosts)
      await waitFor(`the clients of ${host.name} to be served`, () => {
        const events = this.#events(host).filter(({ sentMs }) => sentMs > sinceMs);
        return events.some(({ kind }) => kind === "write") && events.some(({ kind }) => kind !== "write");
      });
  }

  /** The value of each key is its name. */
  acknowledgedKeys(): string[] {
    return this.#hosts.flatMap((host) =>
      this.#events(host).flatMap((each) => ("key" in each ? each.key : [])),
    );
  }

  tenures() {
    return this.#hosts.flatMap((host) =>
      this.#events(host).flatMap((each) => (each.kind === "tenure" ? { holder: host.name, ...each } : [])),
    );
  }

  /** Returns the pairs of tenures during which the lock had two holders. */
  overlaps(): object[] {
    const tenures = this.tenures().filter(({ fromMs, untilMs }) => fromMs < untilMs);
    return tenures.flatMap((one, at) =>
      tenures
        .slice(at + 1)
        .filter((other) => one.fromMs < other.untilMs && other.fromMs < one.untilMs)
        .map((other) => ({ one, other })),
    );
  }

  #events(host: Host): ClientEvent[] {
    const lines = readFileSync(eventFile(host), "utf8").split("\n").slice(0, -1);
    return lines.map((line): ClientEvent => JSON.parse(line)).filter(({ prefix }) => prefix === this.#prefix);
  }
}

function eventFile({ dataDir }: Host): string {
  return join(dataDir, "../client-events");
}
