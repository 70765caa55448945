/**
 * A relay between Heddle and the Consul agent of its host, which can hold back chosen requests as a slow Consul would.
 * A test thus stops a switch at an exact step, whatever the speed of the machine.
 */
import { randomUUID } from "node:crypto";
import { renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { type Background, ready } from "./command.ts";
import type { Host } from "./host.ts";

export interface StallRule {
  /** The path of the requests to hold back, without a query. */
  readonly path: string;
  /** The rule applies only after a request for this path. */
  readonly after?: string;
  /** The rule applies only while the host's order has these fields. */
  readonly order?: { readonly stage?: string; readonly isRedirected?: boolean };
}

const port = 8400;

export class ConsulRelay {
  /** The options that make Heddle use the relay of its host. */
  static readonly options = ["--beside-consul", `http://127.0.0.1:${port}`];
  readonly #ruleFile: string;
  readonly #process: Background;
  #earlierOutput = "";

  static async start(host: Host): Promise<ConsulRelay> {
    const relay = new ConsulRelay(host);
    await ready(relay.#process);
    return relay;
  }

  private constructor(host: Host) {
    this.#ruleFile = join(host.dataDir, "../stall-rule");
    this.release();
    const program = join(import.meta.dirname, "consul-relay-process.ts");
    const socket = join(host.runDir, "api.sock");
    this.#process = host.start([process.execPath, program, `${port}`, this.#ruleFile, socket, host.name]);
  }

  /** True if a request was held back since the last call of `stall`. */
  get hasStalled(): boolean {
    return this.#process.stdout !== this.#earlierOutput;
  }

  stall(rule: StallRule): void {
    this.#earlierOutput = this.#process.stdout;
    this.#write(JSON.stringify({ ...rule, id: randomUUID() }));
  }

  /** Passes on the requests whose clients still wait, and all later ones. */
  release(): void {
    this.#write("");
  }

  #write(text: string): void {
    writeFileSync(`${this.#ruleFile}.new`, text);
    renameSync(`${this.#ruleFile}.new`, this.#ruleFile);
  }
}
