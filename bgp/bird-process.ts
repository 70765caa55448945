/**
 * The process of BIRD: its files, how it starts, and how it ends. It leaves the agent's process group, so it survives
 * the agent. Its files are in the agent's run directory, which is empty after a boot.
 */
import { spawn } from "node:child_process";
import { existsSync, readFileSync, renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import { type Clock, waitAtMost } from "../base/clock/index.ts";
import { FabricError, isFabricError } from "../base/errors/index.ts";
import { replaceFile } from "../base/files/index.ts";
import { sendSignal } from "../base/process/index.ts";
import { birdPid } from "./bird-pid.ts";
import { ControlSocket } from "./control-socket.ts";
import { bgpLimits } from "./limits.ts";

/**
 * Errors of a connection attempt that mean that no process listens. A killed process closes its sockets one by one, so
 * an attempt can still enter the listener's queue, and is then reset.
 */
const noListener: ReadonlySet<unknown> = new Set(["ENOENT", "ECONNREFUSED", "ECONNRESET"]);

/** The files of watchdog.ts. No other file's name begins with that of `withdrawal`. */
export interface WatchdogFiles {
  readonly deadline: string;
  readonly withdrawal: string;
}

export class BirdProcess {
  readonly logFile: string;
  readonly socket: string;
  readonly served: WatchdogFiles;
  readonly lease: WatchdogFiles;
  readonly #directory: string;
  readonly #configuration: string;
  readonly #draft: string;
  readonly #pidFile: string;
  readonly #clock: Clock;
  readonly #program: string;

  constructor(directory: string, clock: Clock, program = "bird") {
    const file = (name: string) => join(directory, `bird.${name}`);
    this.logFile = file("log");
    this.served = { deadline: file("heartbeat"), withdrawal: file("withdrawal") };
    this.lease = { deadline: file("lease"), withdrawal: file("lease-ended") };
    this.#directory = directory;
    this.#configuration = file("conf");
    this.#draft = file("conf.new");
    this.socket = file("ctl");
    this.#pidFile = file("pid");
    this.#clock = clock;
    this.#program = program;
  }

  /** True if BIRD was started since the last boot and not stopped on purpose. */
  get wasStarted(): boolean {
    return existsSync(this.#configuration);
  }

  /** Files of BIRD that exist. */
  get files(): readonly string[] {
    const all = [
      ...[this.served, this.lease].flatMap(({ deadline, withdrawal }) => [deadline, withdrawal]),
      this.#configuration,
      this.#draft,
      this.socket,
      this.#pidFile,
      this.logFile,
      `${this.logFile}.1`,
    ];
    return all.filter((path) => existsSync(path));
  }

  /** Returns the text of the current configuration file. */
  configuration(): string | undefined {
    return this.wasStarted ? readFileSync(this.#configuration, "utf8") : undefined;
  }

  /** Replaces the configuration file if BIRD accepts the text. @throws BGP_CONFIGURATION_INVALID, BGP_BIRD_MISSING */
  async replaceConfiguration(text: string): Promise<void> {
    replaceFile(this.#draft, text, 0o600);
    const { status, output } = await runBird(this.#program, ["-p", "-c", this.#draft]);
    if (status !== 0) {
      throw new FabricError(
        "BGP_CONFIGURATION_INVALID",
        `configure BGP: BIRD refuses the configuration: ${output}; the previous one stays in use. Check that BIRD is version 2 or 3`,
        { details: { output } },
      );
    }
    renameSync(this.#draft, this.#configuration);
  }

  /** Connects to a running BIRD; undefined if none runs. @throws BGP_BIRD_UNREACHABLE if it does not answer */
  async connect(): Promise<ControlSocket | undefined> {
    try {
      return await ControlSocket.open(this.socket, this.#clock);
    } catch (error) {
      if (isFabricError(error, "BGP_BIRD_UNREACHABLE") && noListener.has(error.details["errno"]))
        return undefined;
      throw error;
    }
  }

  /**
   * Starts BIRD with the current configuration. With `recovers`, peers keep the routes of the previous process until
   * the new one has sent all of its own (RFC 4724). @throws BGP_BIRD_MISSING, BGP_BIRD_START
   */
  async start({ recovers }: { readonly recovers: boolean }): Promise<ControlSocket> {
    const files = ["-c", this.#configuration, "-s", this.socket, "-P", this.#pidFile];
    const { status, output } = await runBird(this.#program, [...files, ...(recovers ? ["-R"] : [])]);
    const control = status === 0 ? await this.connect() : undefined;
    if (control) return control;
    throw new FabricError("BGP_BIRD_START", `start BIRD: ${output || `it ended with status ${status}`}`, {
      fix: `see ${this.logFile}`,
      details: { status, output },
    });
  }

  /** Ends BIRD, which withdraws its announcements. A process that does not respond is killed. */
  async stop(): Promise<void> {
    const control = await this.connect().catch(() => undefined);
    if (control) {
      control.ask("down").catch(() => undefined);
      await waitAtMost(this.#clock, bgpLimits.birdRunMs, control.ended);
      control.close();
    }
    this.#sendKill();
  }

  /** Ends BIRD without closing its sessions. Peers and the kernel keep its routes for a `start` that recovers. */
  async kill(): Promise<void> {
    const control = await this.connect().catch(() => undefined);
    this.#sendKill();
    if (control) await waitAtMost(this.#clock, bgpLimits.birdRunMs, control.ended);
    control?.close();
  }

  #sendKill(): void {
    const pid = birdPid(this.#directory);
    if (pid !== undefined) sendSignal(pid, "SIGKILL");
  }

  /** The last step of a removal, because `wasStarted` tells the next agent that learned routes may remain. */
  deleteFiles(): void {
    for (const path of this.files) rmSync(path, { force: true });
  }
}

interface Finished {
  readonly status: number;
  readonly output: string;
}

/** BIRD's own programs are in directories that not every PATH contains. */
export const birdPath = `${process.env["PATH"] ?? ""}:/usr/sbin:/sbin:/usr/local/sbin`;

/** @throws BGP_BIRD_MISSING */
function runBird(program: string, args: readonly string[]): Promise<Finished> {
  return new Promise((resolve, reject) => {
    const child = spawn(program, args, {
      detached: true,
      env: { ...process.env, PATH: birdPath },
      stdio: ["ignore", "ignore", "pipe"],
      timeout: bgpLimits.birdRunMs,
      killSignal: "SIGKILL",
    });
    let output = "";
    child.stderr.setEncoding("utf8");
    child.stderr.on("data", (text: string) => {
      if (output.length < 4096) output += text;
    });
    child.once("error", (cause) => reject(missing(cause)));
    child.once("close", (status) =>
      resolve({ status: status ?? 128, output: output.trim().replace(/^bird: /, "") }),
    );
  });
}

function missing(cause: NodeJS.ErrnoException): FabricError {
  const why =
    cause.code === "ENOENT" ? "BIRD 2 is not installed" : `BIRD cannot be started: ${cause.message}`;
  return new FabricError("BGP_BIRD_MISSING", `configure BGP: ${why}`, {
    fix: "install it, on Debian with apt install bird2. The package's own service is not needed",
    cause,
  });
}
