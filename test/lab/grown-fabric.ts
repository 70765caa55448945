/** A fabric whose servers share the etcd that Heddle runs. Each server is a real process on a host of its own. */
import { randomBytes } from "node:crypto";
import { existsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { ApiClient, type ComponentStatus } from "../../api/index.ts";
import { systemClock } from "../../base/clock/index.ts";
import { findProcess, sendSignal } from "../../base/process/index.ts";
import { stopEtcd } from "../../daemon/server/replication/member/member-host.ts";
import { type Background, ready } from "./command.ts";
import type { Host } from "./host.ts";
import { joinLine, launchServer } from "./start.ts";

export class GrownFabric {
  /** The hosts that run another program than this release. */
  readonly programs = new Map<Host, string>();
  /** Runs the servers that start from now on. */
  prefix: readonly string[] = [];
  readonly #role: "up" | "server";
  readonly #listen: string | undefined;
  readonly #processes = new Map<Host, Background>();

  /** With `up`, every server is also a node. With `server`, HTTP is on port 8510, so that an agent can run beside it. By default a server listens only on its host's address. */
  constructor(role: "up" | "server" = "up", listen?: "0.0.0.0" | "[::]") {
    this.#listen = listen;
    this.#role = role;
  }

  /** Starts the first host, and lets the others join one after the other. The last promotion may follow a moment later. */
  async grow([first, ...others]: readonly [Host, ...Host[]], ...options: readonly string[]): Promise<void> {
    await this.start(first, ...options);
    for (const host of others) await this.join(host, first);
  }

  /** Joins with a new token of the server `by`. */
  async join(host: Host, by: Host, ...options: readonly string[]): Promise<Background> {
    return this.start(host, ...(await this.joinOptions(by)), ...options);
  }

  async joinOptions(by: Host): Promise<readonly string[]> {
    const { token } = await this.api(by).createToken({ role: "server" });
    return joinLine([by], token);
  }

  /** Starts or restarts a server, and resolves when it answers. */
  async start(host: Host, ...options: readonly string[]): Promise<Background> {
    const process = this.launch(host, ...options);
    await ready(process);
    return process;
  }

  /** Returns the command prefix that gives a program the host's name, and its machine id if it has one of its own. */
  machine(host: Host): readonly string[] {
    const named = ["sh", "-c", 'echo "$0" >/proc/sys/kernel/hostname; exec "$@"', host.name];
    const path = this.machineIdPath(host);
    if (!existsSync(path)) return ["unshare", "--uts", ...named];
    const identified = ["sh", "-c", 'mount --bind "$0" /etc/machine-id; exec "$@"', path];
    return ["unshare", "--uts", "--mount", "--propagation", "slave", ...identified, ...named];
  }

  /** From then on, commands on this host need the prefix `machine`, or they take it for a copy. */
  newMachineId(host: Host): void {
    writeFileSync(this.machineIdPath(host), `${randomBytes(16).toString("hex")}\n`);
  }

  machineIdPath({ dataDir }: Host): string {
    return join(dataDir, "../machine-id");
  }

  /** Does not wait. */
  launch(host: Host, ...options: readonly string[]): Background {
    const own = this.#role === "up" ? ["--no-docker"] : ["--http", "127.0.0.1:8510"];
    const process = launchServer(host, {
      role: this.#role,
      grpc: `${this.#listen ?? host.address}:8502`,
      prefix: [...this.machine(host), ...this.prefix],
      program: this.programs.get(host),
      options: [...own, ...options],
    });
    this.#processes.set(host, process);
    return process;
  }

  process(host: Host): Background {
    const process = this.#processes.get(host);
    if (!process) throw new Error(`no server was started on ${host.name}`);
    return process;
  }

  /** Returns a client of the server's socket. */
  api(host: Host, token?: string): ApiClient {
    const path = join(host.runDir, this.#role === "up" ? "api.sock" : "server.sock");
    return new ApiClient({ kind: "unix", path }, token === undefined ? {} : { token });
  }

  etcdPid(host: Host): number | undefined {
    return etcdPidOf(host);
  }

  /** Resolves after the time, during which no flush of the host's etcd returns. */
  async stallDisk(host: Host, seconds: number): Promise<void> {
    const flushes = "fsync,fdatasync";
    const delay = ["-e", `trace=${flushes}`, "-e", `inject=${flushes}:delay_enter=${seconds}s`];
    const trace = ["strace", "-qqf", "-o", "/dev/null", "-p", `${this.etcdPid(host)}`, ...delay];
    const { status, stderr } = await host.runAsync(["timeout", `${seconds}`, ...trace], {
      timeoutMs: 2000 * seconds,
    });
    if (status !== 124) throw new Error(`stall the disk of ${host.name}: ${stderr}`);
  }

  /** Kills the server and its etcd. */
  async kill(host: Host): Promise<void> {
    await this.process(host).killHard();
    const pid = this.etcdPid(host);
    if (pid !== undefined) sendSignal(pid, "SIGKILL");
  }

  logs(): string {
    return [...this.#processes].map(([{ name }, { stderr }]) => `── ${name}\n${stderr}`).join("\n");
  }

  /** Call it before `Lab.dispose`, because etcd outlives its server. */
  async dispose(): Promise<void> {
    for (const host of this.#processes.keys()) await this.kill(host);
    for (const { dataDir } of this.#processes.keys()) await stopEtcd(join(dataDir, "etcd"), systemClock);
  }
}

/**
 * True if the server with these status rows has recorded the voters. `server ls` asks etcd and shows them earlier, but a
 * server that restarts or loses the quorum knows only the members of its record.
 */
export function hasRecordedVoters(rows: readonly ComponentStatus[], voters: number): boolean {
  return rows.some(
    ({ name, details }) =>
      name === "etcd" && details?.["voters"] === voters && details["lossesSurvived"] !== 0,
  );
}

export function etcdPidOf({ dataDir }: Host): number | undefined {
  return findProcess(`--data-dir=${join(dataDir, "etcd", "data")}`, process.getuid?.() ?? 0);
}
