/**
 * A laboratory whose hosts have clocks of their own. The machine's clock is never set. libfaketime moves the wall clock,
 * also for OpenSSL, and aged-process.ts moves the rest. This applies to what `host.start` runs, but etcd keeps the real time.
 *
 * | event                            | wall clock | uptime | timers |
 * |----------------------------------|------------|--------|--------|
 * | step by NTP, or switched off     | yes        | no     | no     |
 * | suspend                          | yes        | yes    | no     |
 * | healthy hours                    | yes        | no     | yes    |
 * | hours of an outage               | yes        | yes    | yes    |
 *
 * Healthy hours leave the uptime alone, because node leases would end without the heartbeats in between.
 */
import { existsSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { replaceFile } from "../../../base/files/index.ts";
import { run } from "../command.ts";
import type { Host } from "../host.ts";
import { Lab } from "../lab.ts";
import type { Age } from "./aged-process.ts";

export const hourMs = 3600_000;
export const dayMs = 24 * hourMs;

/** libfaketime reads its file again when the second has changed twice. No condition shows that in every process. */
const wallSettlesMs = 2100;
/** Two polls of aged-process.ts. */
const ageSettlesMs = 400;

type Clocks = Age & { readonly wallMs: number };

export class AgeingLab extends Lab {
  readonly #clocks = new Map<Host, Clocks>();

  constructor() {
    super();
    // libfaketime leaves a semaphore behind for each process that is killed.
    run(["mount", "-t", "tmpfs", "tmpfs", "/dev/shm"]);
  }

  override addHost(...words: Parameters<Lab["addHost"]>): Host {
    const host = super.addHost(...words);
    this.#set(host, { wallMs: 0, uptimeMs: 0, timersMs: 0, wears: 0 });
    host.environment = {
      LD_PRELOAD: libfaketime(),
      FAKETIME_TIMESTAMP_FILE: fileOf(host, "wall"),
      FAKETIME_CACHE_DURATION: "1",
      FAKETIME_DONT_FAKE_MONOTONIC: "1",
      FAKETIME_FORCE_MONOTONIC_FIX: "0",
      NO_FAKE_STAT: "1",
      AGE_FILE: fileOf(host, "age"),
      NODE_OPTIONS: `--import=${join(import.meta.dirname, "aged-process.ts")}`,
    };
    return host;
  }

  /** Returns the time that the host's wall clock shows. */
  wallMs(host: Host): number {
    return Date.now() + this.#of(host).wallMs;
  }

  /** Moves clocks of the hosts by these amounts, and resolves when their processes see that. */
  async move(hosts: readonly Host[], by: Partial<Clocks>): Promise<void> {
    const { wallMs = 0, uptimeMs = 0, timersMs = 0, wears = 0 } = by;
    for (const host of hosts) {
      const now = this.#of(host);
      this.#set(host, {
        wallMs: now.wallMs + wallMs,
        uptimeMs: now.uptimeMs + uptimeMs,
        timersMs: now.timersMs + timersMs,
        wears: now.wears + wears,
      });
    }
    await sleep(wallMs === 0 ? ageSettlesMs : wallSettlesMs);
  }

  /** Drops all packets from and to the host. Returns a function that ends the outage. */
  cutOff(host: Host): () => void {
    const chain = (hook: string, link: string) =>
      `chain ${hook} { type filter hook ${hook} priority -400; ${link} "eth0" drop; }`;
    const input = `table inet outage { ${chain("prerouting", "iifname")}; ${chain("postrouting", "oifname")}; }`;
    host.run(["nft", "-f", "-"], { input });
    return () => void host.run(["nft", "delete", "table", "inet", "outage"]);
  }

  #of(host: Host): Clocks {
    const clocks = this.#clocks.get(host);
    if (!clocks) throw new Error(`${host.name} is no host of this laboratory`);
    return clocks;
  }

  #set(host: Host, clocks: Clocks): void {
    const seconds = Math.round(clocks.wallMs / 1000);
    this.#clocks.set(host, clocks);
    replaceFile(fileOf(host, "wall"), `${seconds < 0 ? "" : "+"}${seconds}\n`, 0o644);
    replaceFile(fileOf(host, "age"), JSON.stringify(clocks), 0o644);
  }
}

function fileOf(host: Host, name: string): string {
  return join(host.dataDir, "..", name);
}

function libfaketime(): string {
  const path = readdirSync("/usr/lib")
    .map((folder) => join("/usr/lib", folder, "faketime/libfaketimeMT.so.1"))
    .find(existsSync);
  if (!path) throw new Error("find libfaketime: not installed; run apt install faketime");
  return path;
}
