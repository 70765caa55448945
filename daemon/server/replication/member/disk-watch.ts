/**
 * Watches the disk of this server's member. A slow disk shows in etcd's own measurement of its flushes. A flush that never
 * returns is in no measurement, so the server flushes a file of its own while the member seems stuck.
 *
 * Cost: none while the cluster is idle, and otherwise one request for etcd's metrics per `flushSampleMs`.
 * Source: `etcd_disk_wal_fsync_duration_seconds` in etcd's page on metrics.
 */
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { detach } from "../../../../base/defects/index.ts";
import { readBody, sendRequest } from "../../../../base/http/index.ts";
import { clientUrl } from "./addresses.ts";
import { type ClusterView, isUp } from "./cluster-view.ts";
import type { LocalMember } from "./local-member.ts";
import { textOf } from "./member-directory.ts";

export type DiskState = "ok" | "slow" | "stalled";

interface Flushes {
  readonly count: number;
  readonly totalMs: number;
}

/** A single long flush, as during a snapshot of the disk, is no slow disk. */
const slowSamplesMin = 3;

export class DiskWatch {
  readonly #local: LocalMember;
  #flushes: Flushes | undefined;
  #sampled = { entry: -1, atMs: Number.NEGATIVE_INFINITY };
  #slow = { samples: 0, atMs: 0 };
  #lastEntry: number | undefined;
  #trialSinceMs: number | undefined;

  constructor(local: LocalMember) {
    this.#local = local;
  }

  get state(): DiskState {
    const { clock, limits } = this.#local.options;
    const nowMs = clock.monotonicMs();
    if (nowMs - (this.#trialSinceMs ?? nowMs) >= limits.downMs) return "stalled";
    // Without further writes nothing shows whether the disk has recovered.
    return this.#slow.samples >= slowSamplesMin && nowMs - this.#slow.atMs < limits.careMs ? "slow" : "ok";
  }

  /** Never rejects, and never waits for the disk. */
  async check({ hasQuorum, members }: ClusterView): Promise<void> {
    const { record, process, options } = this.#local;
    const own = members.find(({ id }) => id === record.id);
    if (!own || process.pid === undefined) return;
    const entry = own.progress?.entry;
    const isBehind = members.some(({ progress }) => (progress?.entry ?? 0) > (entry ?? 0));
    const isStuck = !hasQuorum || !isUp(own) || (isBehind && entry === this.#lastEntry);
    this.#lastEntry = entry;
    if (isStuck) this.#tryFlush();
    const nowMs = options.clock.monotonicMs();
    const isDue = this.#slow.samples > 0 || nowMs - this.#sampled.atMs >= options.limits.flushSampleMs;
    if (!isDue || (entry === this.#sampled.entry && !isStuck)) return;
    this.#sampled = { entry: entry ?? -1, atMs: nowMs };
    await this.#sample().catch(() => undefined);
  }

  async #sample(): Promise<void> {
    const { clock, limits } = this.#local.options;
    const before = this.#flushes;
    const now = flushesIn(await this.#readMetrics());
    this.#flushes = now;
    // A restart of etcd resets the numbers.
    if (!before || !(now.count > before.count)) return;
    const isSlow = (now.totalMs - before.totalMs) / (now.count - before.count) >= limits.slowFlushMs;
    this.#slow = { samples: isSlow ? this.#slow.samples + 1 : 0, atMs: clock.monotonicMs() };
  }

  async #readMetrics(): Promise<string> {
    const { listenAddress: address, process, record, options } = this.#local;
    const target = { url: `${clientUrl(address)}/metrics`, socketPath: process.httpSocketPath };
    // The steward keeps these files current.
    const { caFile, certFile, keyFile } = options.directory.tlsOf(record);
    const tls = { ca: textOf(caFile), cert: textOf(certFile), key: textOf(keyFile) };
    const request = { ...target, ...tls, agent: false, timeoutMs: options.limits.probeMs };
    return String(await readBody(await sendRequest(request)));
  }

  #tryFlush(): void {
    const { clock, directory } = this.#local.options;
    if (this.#trialSinceMs !== undefined) return;
    this.#trialSinceMs = clock.monotonicMs();
    // etcd itself reports a disk that refuses writes.
    detach(
      "measure the disk of etcd",
      writeFile(join(directory.path, "flush-trial"), "\n", { flush: true })
        .catch(() => undefined)
        .then(() => {
          this.#trialSinceMs = undefined;
        }),
    );
  }
}

function flushesIn(metrics: string): Flushes {
  const read = (suffix: string) =>
    Number(new RegExp(`^etcd_disk_wal_fsync_duration_seconds_${suffix} (\\S+)`, "m").exec(metrics)?.[1]);
  return { count: read("count"), totalMs: read("sum") * 1000 };
}
