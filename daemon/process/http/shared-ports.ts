/**
 * Lets a server and an agent of one host start in any order with the same HTTP addresses, as they have by default and
 * with a shared configuration file. The agent gets the address, because local programs need its routes and it forwards
 * all others. The server keeps its Unix socket.
 *
 * The agent lists its addresses in `<run-dir>/agent.ports`, and the server watches that file. The list counts only while
 * an agent runs. The server takes an address back at its own next start, so it never delays a restart of the agent.
 */
import { type FSWatcher, readFileSync, rmSync, watch } from "node:fs";
import { join } from "node:path";
import type { Clock } from "../../../base/clock/index.ts";
import { guardEvents } from "../../../base/defects/index.ts";
import { isFabricError } from "../../../base/errors/index.ts";
import { replaceFile } from "../../../base/files/index.ts";
import { type HostPort, parseHostPort, printHostPort } from "../host-port.ts";
import type { Log } from "../log.ts";
import { type Role, runningProcesses } from "../pid-file.ts";

const claimsFile = "agent.ports";
/** Time that an agent waits for a server on its host to close the same HTTP address. */
export const handOverMs = 10_000;
const retryMs = 50;

export interface Listener {
  close(): Promise<void>;
}

export interface SharedPortsOptions {
  readonly runDir: string;
  readonly clock: Clock;
  readonly log: Pick<Log, "info" | "warn">;
}

export class SharedPorts {
  readonly #options: SharedPortsOptions;
  readonly #path: string;
  readonly #listeners = new Map<HostPort, Listener>();
  readonly #claimed: HostPort[] = [];
  readonly #closing: Promise<void>[] = [];
  #watcher: FSWatcher | undefined;

  constructor(options: SharedPortsOptions) {
    this.#options = options;
    this.#path = join(options.runDir, claimsFile);
  }

  /** Listens as the agent. @throws API_LISTEN */
  async take(address: HostPort, open: () => Promise<Listener>): Promise<void> {
    const { clock } = this.#options;
    this.#claimed.push(address);
    replaceFile(this.#path, this.#claimed.map(printHostPort).join("\n"), 0o644);
    const untilMs = clock.monotonicMs() + handOverMs;
    while (!this.#listeners.has(address)) {
      try {
        this.#listeners.set(address, await open());
      } catch (error) {
        const mayBecomeFree = isFabricError(error, "API_LISTEN") && this.#runs("server");
        if (!mayBecomeFree || clock.monotonicMs() >= untilMs) throw error;
        await clock.sleep(retryMs);
      }
    }
  }

  /** Listens as the server, until an agent wants the address. @throws API_LISTEN */
  async borrow(address: HostPort, open: () => Promise<Listener>): Promise<void> {
    this.#watcher ??= this.#watch();
    try {
      if (!this.#isClaimed(address)) this.#listeners.set(address, await open());
    } catch (error) {
      if (!this.#isClaimed(address)) throw error;
    }
    if (this.#listeners.has(address)) this.#handOver();
    else this.#logLeft(address);
  }

  async close(): Promise<void> {
    this.#watcher?.close();
    if (this.#claimed.length > 0) rmSync(this.#path, { force: true });
    await Promise.all([...this.#closing, ...this.#listeners.values().map((each) => each.close())]);
  }

  /** A host may have no inotify instance left. That must not stop a server that has no agent beside it. */
  #watch(): FSWatcher | undefined {
    const { runDir, log } = this.#options;
    const warn = (error: unknown) => log.warn({ error }, "watch for an agent on this host");
    try {
      const watcher = watch(
        runDir,
        { persistent: false },
        (_, name) => name === claimsFile && this.#handOver(),
      );
      return guardEvents("hand a port over to the agent", watcher).on("error", warn);
    } catch (error) {
      warn(error);
      return undefined;
    }
  }

  #handOver(): void {
    for (const [address, listener] of this.#listeners) {
      if (!this.#isClaimed(address)) continue;
      this.#listeners.delete(address);
      this.#closing.push(listener.close());
      this.#logLeft(address);
    }
  }

  #logLeft(address: HostPort): void {
    this.#options.log.info(
      { address: printHostPort(address) },
      "the agent of this host serves this address; --server-http and --server-https give the server its own",
    );
  }

  #isClaimed(address: HostPort): boolean {
    return this.#runs("agent") && readClaims(this.#path).some((claim) => overlap(claim, address));
  }

  #runs(role: Role): boolean {
    return runningProcesses(this.#options.runDir).some((each) => each.role === role);
  }
}

/** A file that is missing or unreadable claims nothing. */
function readClaims(path: string): readonly HostPort[] {
  try {
    return readFileSync(path, "utf8")
      .split("\n")
      .map((line) => parseHostPort(claimsFile, line));
  } catch {
    return [];
  }
}

/** Port 0 stands for any free port. */
function overlap(one: HostPort, other: HostPort): boolean {
  const isWildcard = [one, other].some(({ ip }) => ip === "0.0.0.0" || ip === "::");
  return one.port !== 0 && one.port === other.port && (isWildcard || one.ip === other.ip);
}
