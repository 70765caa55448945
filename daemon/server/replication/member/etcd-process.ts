/**
 * The process of etcd. It leaves the server's process group and writes to a file, so it survives the server. The next
 * server finds it by its data directory; a file with its id would be missing after a kill at the wrong moment.
 */

import { spawn } from "node:child_process";
import { once } from "node:events";
import {
  closeSync,
  copyFileSync,
  existsSync,
  openSync,
  readlinkSync,
  rmSync,
  statfsSync,
  statSync,
  truncateSync,
} from "node:fs";
import type { Ip } from "../../../../base/addr/index.ts";
import type { Clock } from "../../../../base/clock/index.ts";
import { guardEvents } from "../../../../base/defects/index.ts";
import { FabricError } from "../../../../base/errors/index.ts";
import { argumentsOf, findProcess, sendSignal } from "../../../../base/process/index.ts";
import { compareVersions, parseJson } from "../../../../base/text/index.ts";
import { addressIn, assertPortsFree, clientUrl, peerUrl } from "./addresses.ts";
import { isNearQuota, type MemberLimits } from "./limits.ts";
import { type KnownMember, type MemberDirectory, type TlsFiles, textOf } from "./member-directory.ts";
import { type EtcdProgram, etcdEnvironment } from "./program.ts";
import { hostHas } from "./whereabouts.ts";

export interface Launch {
  readonly program: EtcdProgram;
  readonly name: string;
  /** The address on which etcd listens, and the one that it has in the cluster. */
  readonly address: Ip;
  readonly advertised: Ip;
  readonly tls: TlsFiles;
  /** etcd reads these only while it has no data. */
  readonly others: readonly KnownMember[];
  readonly isLearner: boolean;
  /** Further flags for this one start. */
  readonly flags: readonly string[];
  /** The URL of a proxy for the connections to other members. */
  readonly proxy?: string | undefined;
}

const pollMs = 20;
/** etcd reserves this much for each file of its write-ahead log. */
const logSegmentBytes = 64_000_000;
const portAttemptsMax = 25;
/**
 * The socket for metrics and health. Without HTTP on the port for clients, etcd serves gRPC there with less work. The name is
 * relative to the member's directory, whose path may be too long for a socket, and has the form HOST:PORT for older releases.
 */
const httpSocket = "http.sock:0";
const httpFlag = `--listen-client-http-urls=unixs://${httpSocket}`;
const httpFlagSince = "3.5.8";

export class EtcdProcess {
  readonly #directory: MemberDirectory;
  readonly #clock: Clock;
  readonly #limits: MemberLimits;
  readonly #marker: string;
  #pid: number | undefined;
  /** The last reading of the process's arguments. One pass asks for them many times. */
  #read: { readonly words: readonly string[]; readonly untilMs: number } | undefined;

  constructor(directory: MemberDirectory, clock: Clock, limits: MemberLimits) {
    this.#directory = directory;
    this.#clock = clock;
    this.#limits = limits;
    this.#marker = `--data-dir=${directory.data}`;
    // Any user can start a process with these arguments, so it must also belong to the owner of the directory.
    const owner = statSync(directory.path, { throwIfNoEntry: false })?.uid;
    this.#pid = owner === undefined ? undefined : findProcess(this.#marker, owner, directory.path);
  }

  /** Undefined if etcd does not run. */
  get pid(): number | undefined {
    return this.#has(this.#marker) ? this.#pid : undefined;
  }

  /** The address on which the running etcd listens. */
  get address(): Ip | undefined {
    const flag = "--listen-peer-urls=";
    const found = this.#words().find((each) => each.startsWith(flag));
    return found === undefined ? undefined : addressIn(found.slice(flag.length).split(",")[0] ?? "");
  }

  /** The proxy with which the running etcd was started. */
  get proxy(): string | undefined {
    return /HTTPS_PROXY=([^\0]+)/.exec(textOf(`/proc/${this.#pid}/environ`))?.[1];
  }

  /** The path at which the running etcd serves HTTP; undefined if it does so on its port for clients. */
  get httpSocketPath(): string | undefined {
    return this.#has(httpFlag) ? `/proc/${this.#pid}/cwd/${httpSocket}` : undefined;
  }

  /** True if the file that the running etcd was started from is gone (proc_pid_exe(5)). */
  get isReplaced(): boolean {
    try {
      return readlinkSync(`/proc/${this.pid}/exe`).endsWith(" (deleted)");
    } catch {
      return false;
    }
  }

  get hasLearnerQuota(): boolean {
    return this.#has(this.#quota(true));
  }

  /** True if the last run learned of its removal. The exit status, 0, is known only to the parent. */
  get wasRemoved(): boolean {
    return textOf(this.#directory.log).includes("the member has been permanently removed from the cluster");
  }

  /** Returns when the process exists, which is long before it answers. @throws ETCD_CANNOT_LISTEN */
  async start(launch: Launch, onExit: () => void): Promise<void> {
    await this.#waitForPorts(launch.address);
    const log = openSync(this.#directory.log, "a", 0o600);
    try {
      this.rotateLog(0);
      // After a reboot, the other servers get their time to start.
      rmSync(this.#directory.outage, { force: true });
      const child = spawn(launch.program.path, this.#arguments(launch), {
        cwd: this.#directory.path,
        detached: true,
        // A second thread mostly searches for work.
        env: { ...etcdEnvironment, GOMAXPROCS: "1", HTTPS_PROXY: launch.proxy },
        stdio: ["ignore", log, log],
      });
      const noteExit = () => {
        this.#read = undefined;
        onExit();
      };
      guardEvents("watch etcd", child).once("exit", noteExit).unref();
      await once(child, "spawn");
      this.#pid = child.pid;
      this.#read = undefined;
      // The kernel shows the arguments a moment after the program has replaced the child.
      const hasEnded = () => child.exitCode !== null || child.signalCode !== null;
      await this.#waitUntil(() => this.pid !== undefined || hasEnded());
    } finally {
      closeSync(log);
    }
  }

  /** A leader hands over its role before it ends. A process that does not end in time is killed. */
  async stop(): Promise<void> {
    for (const signal of ["SIGTERM", "SIGKILL"] as const) {
      const { pid } = this;
      if (pid === undefined) return;
      sendSignal(pid, signal);
      await this.#waitUntil(() => this.pid === undefined);
    }
    if (this.pid !== undefined)
      throw this.#directory.unfit(
        "stop etcd",
        `process ${this.pid} does not end`,
        "check the disk, and run this as root",
      );
  }

  /** Copies the log, because etcd keeps it open. */
  rotateLog(bytesMax = this.#limits.logBytesMax): void {
    const { log } = this.#directory;
    if ((statSync(log, { throwIfNoEntry: false })?.size ?? 0) <= bytesMax) return;
    copyFileSync(log, `${log}.1`);
    truncateSync(log);
  }

  /** Returns an error with the last reason in the log. Its detail `fault` is the cause, if that is known. */
  failure(what: string): FabricError {
    const { log } = this.#directory;
    const lines = textOf(log).trim().split("\n");
    const last = lines.findLast((each) => /^(panic|unexpected fault)|"level":"(fatal|panic)"/.test(each));
    const line = last ?? lines.at(-1) ?? "";
    const { msg = line, error } = Object(parseJson(line)) as { msg?: string; error?: string };
    const reason = (error ?? msg).slice(0, 200);
    const details = { reason, fault: this.#isDiskFull() ? "full" : faultIn(last ?? "") };
    return new FabricError("ETCD_START", `run etcd: ${what}${reason && ` (${reason})`}`, {
      fix: `see ${log}`,
      details,
    });
  }

  /** On a full disk, etcd cannot even log its reason. */
  #isDiskFull(): boolean {
    const { path } = this.#directory;
    const { bavail = Number.POSITIVE_INFINITY, bsize = 1 } = existsSync(path) ? statfsSync(path) : {};
    return bavail * bsize < logSegmentBytes;
  }

  #has(argument: string): boolean {
    return this.#words().includes(argument);
  }

  /** Returns none unless etcd runs. An etcd that has ended may count as running for half of `pollMs`, but never the reverse. */
  #words(): readonly string[] {
    const nowMs = this.#clock.monotonicMs();
    if (this.#read && nowMs < this.#read.untilMs) return this.#read.words;
    const words = this.#pid === undefined ? [] : argumentsOf(this.#pid);
    this.#read = words.includes(this.#marker) ? { words, untilMs: nowMs + pollMs / 2 } : undefined;
    return this.#read?.words ?? [];
  }

  async #waitUntil(isDone: () => boolean): Promise<void> {
    const endMs = this.#clock.monotonicMs() + this.#limits.stopMs;
    while (!isDone() && this.#clock.monotonicMs() < endMs) await this.#clock.sleep(pollMs);
  }

  /** A process that ends loses its arguments before it closes its sockets. */
  async #waitForPorts(address: Ip): Promise<void> {
    for (let attempt = 1; ; attempt++) {
      try {
        return await assertPortsFree(address);
      } catch (error) {
        if (attempt === portAttemptsMax) throw error;
        await this.#clock.sleep(pollMs);
      }
    }
  }

  /**
   * The file of a learner never shrinks, but etcd reuses its free pages, so the voters' quota bounds it too. Joining again
   * would not help: the learner may replay the log that has filled it.
   */
  #quota(isFullLearner: boolean): string {
    return `--quota-backend-bytes=${this.#limits.databaseBytesMax * (isFullLearner ? 2 : 1)}`;
  }

  #arguments({ program, name, address, advertised, tls, others, isLearner, flags }: Launch): string[] {
    const { caFile, certFile, keyFile } = tls;
    const peers = others.map((other) => `${other.id}=${peerUrl(other.address)}`);
    // A host may have a private link beside its public one.
    const listening = advertised !== address && hostHas(advertised) ? [address, advertised] : [address];
    return [
      `--name=${name}`,
      this.#marker,
      `--listen-client-urls=${listening.map(clientUrl).join()}`,
      ...(compareVersions(program.version, httpFlagSince) >= 0 ? [httpFlag] : []),
      `--advertise-client-urls=${clientUrl(advertised)}`,
      `--listen-peer-urls=${listening.map(peerUrl).join()}`,
      `--initial-advertise-peer-urls=${peerUrl(advertised)}`,
      `--initial-cluster=${[`${name}=${peerUrl(advertised)}`, ...peers].join()}`,
      // etcd's default would found a cluster whenever the data is missing.
      "--initial-cluster-state=existing",
      ...["--", "--peer-"].flatMap((side) => [
        `${side}client-cert-auth`,
        `${side}trusted-ca-file=${caFile}`,
        `${side}cert-file=${certFile}`,
        `${side}key-file=${keyFile}`,
      ]),
      "--pre-vote",
      // These two save about a quarter of an idle member's CPU time. Elections are no slower, and the log still flushes every write.
      "--heartbeat-interval=200",
      "--backend-batch-interval=1s",
      "--snapshot-count=10000",
      "--auto-compaction-mode=periodic",
      `--auto-compaction-retention=${this.#limits.historyMinutes}m`,
      this.#quota(isLearner && isNearQuota(this.#directory.databaseBytes, this.#limits)),
      // Twice the store's largest transaction, because one that writes a key twice first reads every key, and one for the guard.
      "--max-txn-ops=2049",
      `--max-request-bytes=${this.#limits.requestBytesMax}`,
      "--logger=zap",
      "--log-outputs=stderr",
      "--log-level=warn",
      ...flags,
    ];
  }
}

/** Classifies the line with which etcd has ended. It panics if its database is damaged. */
function faultIn(line: string): "full" | "refusing" | "damaged" | undefined {
  if (/no space left|quota exceeded/.test(line)) return "full";
  if (/read-only file system|input\/output error|permission denied/.test(line)) return "refusing";
  const damage =
    /^(panic|unexpected fault)|"level":"panic"|\bwal(pb)?:|snap:|crc mismatch|invalid database|checksum/i;
  return damage.test(line) ? "damaged" : undefined;
}
