/** Servers with supervised etcd members in this process, on the loopback addresses of one /24. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, vi } from "vitest";
import { parseIp } from "../../base/addr/index.ts";
import { systemClock } from "../../base/clock/index.ts";
import { findProcess, sendSignal } from "../../base/process/index.ts";
import type { ClusterView } from "../../daemon/server/replication/member/cluster-view.ts";
import { EtcdMember } from "../../daemon/server/replication/member/etcd-member.ts";
import { InspectedMember } from "../../daemon/server/replication/member/inspected-member.ts";
import type { Invitation } from "../../daemon/server/replication/member/member-directory.ts";
import { purgeEtcd } from "../../daemon/server/replication/member/member-host.ts";
import type { MemberOptions } from "../../daemon/server/replication/member/member-options.ts";
import { openStore, type Store } from "../../store/index.ts";
import { requireSandbox } from "../world.ts";

/** Returns the members as `s1 (s2) s3!`: learners stand in parentheses, and `!` marks those that do not answer. */
function rolesIn(view: ClusterView | undefined): string {
  const roles = (view?.members ?? []).map(
    ({ name, isLearner, state }) => `${isLearner ? `(${name})` : name}${state === "answering" ? "" : "!"}`,
  );
  return roles.join(" ");
}

export class EtcdMembers implements AsyncDisposable {
  /** The changes that the servers have made, as `s1: promote the etcd member s2`. */
  readonly steps: string[] = [];
  readonly root = mkdtempSync(join(tmpdir(), "heddle-"));
  readonly #subnet: number;
  readonly #shared: Partial<MemberOptions>;
  readonly #members = new Map<number, EtcdMember>();
  readonly #stores: Store[] = [];

  constructor(subnet: number, shared: Partial<MemberOptions> = {}) {
    requireSandbox();
    this.#subnet = subnet;
    this.#shared = shared;
  }

  options(n: number, host = n): MemberOptions {
    return {
      directory: join(this.root, `s${n}`),
      name: `s${n}`,
      address: parseIp(`127.0.${this.#subnet}.${host}`),
      clock: systemClock,
      onStep: (step) => this.steps.push(`s${n}: ${step}`),
      ...this.#shared,
    };
  }

  server(n: number): EtcdMember {
    return this.#members.get(n) ?? expect.fail(`s${n} has never started`);
  }

  async found(n: number): Promise<void> {
    this.#members.set(n, await EtcdMember.found(this.options(n)));
  }

  async invite(n: number, by: number): Promise<Invitation> {
    const { name, address } = this.options(n);
    return JSON.parse(JSON.stringify(await this.server(by).admit(name, address))) as Invitation;
  }

  async join(n: number, by: number, options: Partial<MemberOptions> = {}): Promise<void> {
    const invitation = await this.invite(n, by);
    await this.#members.get(n)?.close();
    this.#members.set(n, await EtcdMember.join({ ...this.options(n), ...options }, invitation));
  }

  /** Restarts the server, but not its etcd. */
  async open(n: number, host = n): Promise<void> {
    await this.#members.get(n)?.close();
    this.#members.set(n, await EtcdMember.open(this.options(n, host)));
  }

  /** Founds a cluster of s1, s2 and s3, which join at the same time. */
  async three(): Promise<void> {
    await this.found(1);
    await Promise.all([this.join(2, 1), this.join(3, 1)]);
    for (const n of [1, 2, 3]) await this.settled(n, "s1 s2 s3");
  }

  /** Does what `heddle recover quorum --force` does. */
  async force(n: number, gone: readonly string[], isServerRunning = true): Promise<string | undefined> {
    const member = await InspectedMember.open(this.options(n).directory, systemClock);
    return member?.force(gone, () => isServerRunning);
  }

  pid(n: number): number | undefined {
    return findProcess(`--data-dir=${this.options(n).directory}/data`, process.getuid?.() ?? 0);
  }

  killEtcd(n: number): void {
    const pid = this.pid(n);
    if (pid !== undefined) sendSignal(pid, "SIGKILL");
  }

  /** Ends the server and kills its etcd, as the loss of the machine does. */
  async lose(n: number): Promise<void> {
    await this.server(n).close();
    this.killEtcd(n);
    await vi.waitUntil(() => this.pid(n) === undefined);
  }

  /** Asks the members now. */
  async roles(n: number): Promise<string> {
    return rolesIn(await this.server(n).members());
  }

  causes(n: number): readonly string[] {
    return this.server(n)
      .problems()
      .map(({ code, subject }) => [code.replace("etcd-", ""), subject].join(" ").trim());
  }

  /**
   * Waits until the members have these roles, and the server has only these problems. The server's last pass must have
   * seen the roles too, because its record, its endpoints and its problems come from that pass.
   */
  async settled(n: number, roles: string, causes: readonly string[] = []): Promise<void> {
    const state = async () => [await this.roles(n), rolesIn(this.server(n).lastView), this.causes(n)];
    await vi.waitFor(async () => expect(await state()).toEqual([roles, roles, causes]), {
      interval: 200,
      timeout: 60_000,
    });
  }

  async store(n: number): Promise<Store> {
    const { spec, access } = this.server(n).store;
    const store = await openStore(spec, { access });
    this.#stores.push(store);
    return store;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#stores.map((store) => store.close()));
    await Promise.all([...this.#members.values()].map((member) => member.close()));
    for (let n = 1; n <= 9; n++) {
      this.killEtcd(n);
      await purgeEtcd(this.options(n).directory, systemClock);
    }
    rmSync(this.root, { recursive: true, force: true });
  }
}
