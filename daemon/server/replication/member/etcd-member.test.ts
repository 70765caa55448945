/** The life of members with the real etcd. The tests mostly wait for etcd's 5 s after a change, so they run side by side. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, readFileSync, rmSync, statSync, symlinkSync, writeFileSync } from "node:fs";
import { createServer } from "node:net";
import { join } from "node:path";
import { describe, expect, test, vi } from "vitest";
import { parseIp } from "../../../../base/addr/index.ts";
import { systemClock } from "../../../../base/clock/index.ts";
import { shown } from "../../../../base/problems/index.ts";
import { argumentsOf } from "../../../../base/process/index.ts";
import { hasReplaced, type Store } from "../../../../store/index.ts";
import { EtcdMembers } from "../../../../test/lab/etcd-members.ts";
import { assertMayDeleteMember } from "../purge-member.ts";
import { etcdPorts } from "./addresses.ts";
import { EtcdMember } from "./etcd-member.ts";
import { memberLimits } from "./limits.ts";
import type { Invitation } from "./member-directory.ts";
import { etcdPhase, purgeEtcd } from "./member-host.ts";
import { findEtcd } from "./program.ts";

const put = (store: Store, key: string, value = Buffer.from(key)) =>
  store.txn({ success: [{ op: "put", key, value }] });
const keysOf = async (store: Store) => (await store.range("")).items.map(({ key }) => key);
const until = (check: () => unknown) => vi.waitFor(check, { interval: 200, timeout: 60_000 });

describe("members of etcd", () => {
  describe.concurrent("side by side", () => {
    test("one member serves a store, outlives its server, returns after a kill, and never founds twice", async () => {
      await using lab = new EtcdMembers(1);
      const { directory } = lab.options(1);
      await lab.found(1);
      const store = await lab.store(1);
      await put(store, "a");
      const modes = ["", "member.json", "member.key"].map(
        (name) => statSync(join(directory, name)).mode & 0o777,
      );
      expect(modes).toEqual([0o700, 0o600, 0o600]);
      await expect(lab.server(1).leave()).rejects.toThrow("s1 has the only working copy");
      await expect(lab.force(1, [])).rejects.toThrow("etcd has a quorum");

      const pid = lab.pid(1);
      await lab.open(1);
      expect(lab.pid(1)).toBe(pid);
      lab.killEtcd(1);
      await until(async () => expect([lab.pid(1) === pid, await keysOf(store)]).toEqual([false, ["a"]]));

      await lab.server(1).stop();
      rmSync(join(directory, "data"), { recursive: true });
      await lab.found(1);
      expect([lab.pid(1), lab.causes(1)]).toEqual([undefined, ["data-lost s1"]]);
      await lab.server(1).close();
      await purgeEtcd(directory, systemClock);
      await expect(lab.open(1)).rejects.toMatchObject({ code: "ETCD_MEMBER_STATE" });
    });

    test("a new authority changes nothing until all members have it, and those whose servers were off follow later", async () => {
      await using lab = new EtcdMembers(31);
      await lab.three();
      await put(await lab.store(1), "a");
      const s1 = lab.server(1);
      const s3 = lab.server(3);
      const before = s1.record.authority;
      const failing = s1.replaceAuthority(await s1.members(), async (_, next) => {
        await lab.server(2).expectAuthority(next);
        throw new Error("s3 did not store it");
      });
      await expect(failing).rejects.toThrow("s3 did not store it");
      await lab.open(2);
      await lab.settled(2, "s1 s2 s3");
      expect(lab.server(2).record.authority).toEqual(before);

      await s1.replaceAuthority(await s1.members(), async (_, next) => {
        for (const other of [lab.server(2), s3]) await other.expectAuthority(next);
        await s3.close();
      });
      expect(await lab.roles(1)).toBe("s1 s2 s3!");
      await lab.open(3);
      for (const n of [1, 2, 3]) await lab.settled(n, "s1 s2 s3");
      expect(lab.server(3).record).toMatchObject({ phase: "member", authority: s1.record.authority });
      expect(s1.record.authority).not.toEqual(before);
      expect(await keysOf(await lab.store(3))).toEqual(["a"]);
    });

    test("the only voter takes no new authority without its program, and leaves no lock after one", async () => {
      await using lab = new EtcdMembers(33);
      const program = join(lab.root, "program");
      const { path } = await findEtcd();
      symlinkSync(path, program);
      await using member = Object.assign(await EtcdMember.found({ ...lab.options(1), programs: [program] }), {
        [Symbol.asyncDispose]: () => member.close(),
      });
      const replace = async () => member.replaceAuthority(await member.members(), async () => {});
      const pid = lab.pid(1);
      rmSync(program);
      await expect(replace()).rejects.toMatchObject({ code: "ETCD_PROGRAM_UNFIT" });
      expect(lab.pid(1)).toBe(pid);
      symlinkSync(path, program);
      await replace();
      await replace();
    });

    test("a voter's data is not deleted because the other members answer late", async () => {
      await using lab = new EtcdMembers(32);
      await lab.three();
      symlinkSync(lab.options(1).directory, join(lab.root, "etcd"));
      const others = [2, 3].map((n) => lab.pid(n) as number);
      for (const pid of others) process.kill(pid, "SIGSTOP");
      setTimeout(() => {
        for (const pid of others) process.kill(pid, "SIGCONT");
      }, 3 * memberLimits.probeMs);
      await expect(assertMayDeleteMember(lab.root)).rejects.toThrow(
        "it votes in the etcd that it shares with s2, s3",
      );
    });

    test("a taken port, a foreign address and a damaged invitation are named before anything changes", async () => {
      await using lab = new EtcdMembers(2);
      const options = lab.options(1);
      const other = createServer().listen(etcdPorts.peer, options.address);
      await once(other, "listening");
      await expect(lab.found(1)).rejects.toThrow("TCP port 8505 of 127.0.2.1 is taken");
      await once(other.close(), "close");
      const address = parseIp("192.0.2.1");
      await expect(EtcdMember.found({ ...options, address })).rejects.toThrow("an address of this host");
      await expect(EtcdMember.join(options, {} as Invitation)).rejects.toThrow("invitation is damaged");
      expect(existsSync(options.directory)).toBe(false);
      await lab.found(1);
      await lab.server(1).stop();
      writeFileSync(join(options.directory, "member.json"), "{");
      await expect(lab.found(1)).rejects.toThrow("member.json is unreadable, damaged");
    });
  });
});

describe("members of etcd that join, leave and fail", () => {
  describe.concurrent("side by side", () => {
    test("the second server stays a learner until the third joins, and a leave makes one a learner again", async () => {
      await using lab = new EtcdMembers(3, { limits: { twoVotersMs: 7000 } });
      await lab.found(1);
      const first = await lab.store(1);
      await put(first, "a");
      await lab.join(2, 1);
      await lab.settled(2, "s1 (s2)");
      await put(await lab.store(2), "b");
      await expect(lab.server(1).admit("s2", lab.options(9).address)).rejects.toThrow("is a member already");
      const specs: string[] = [];
      lab.server(1).onEndpoints((spec) => specs.push(spec));
      await lab.join(3, 2);
      await lab.settled(1, "s1 s2 s3");
      expect(await lab.server(1).members()).toMatchObject({ hasQuorum: true, lossesSurvived: 1 });
      expect(specs.at(-1)).toBe("etcd:https://127.0.3.1:8504,https://127.0.3.2:8504,https://127.0.3.3:8504");

      const second = await lab.store(2);
      await lab.server(3).leave();
      await lab.open(3);
      expect([lab.pid(3), lab.causes(3)]).toEqual([undefined, ["removed s3"]]);
      await lab.settled(1, "s1 (s2)");
      // The shrink to one voter must not look like a forced new cluster.
      expect([await keysOf(second), (await lab.store(1)).id]).toEqual([["a", "b"], first.id]);
    });

    test("a cluster grows to five, replaces a dead member, and never restarts the removed one", async () => {
      await using lab = new EtcdMembers(4);
      await lab.three();
      await put(await lab.store(1), "a");
      await lab.lose(1);
      await until(() => expect(lab.causes(2)).toEqual(["member-down s1"]));
      await expect(lab.invite(4, 2)).rejects.toThrow("no answer from s1");
      await expect(lab.server(2).forget("s3")).rejects.toThrow("no quorum; first start or forget s1");
      const leader = async () =>
        (await lab.server(2).members()).members.find(({ isLeader }) => isLeader)?.name;
      const before = await leader();
      expect([await lab.server(2).forget("s1"), await lab.server(2).forget("s1")]).toEqual([true, false]);
      expect(await leader()).toBe(before === "s2" ? "s3" : "s2");
      await lab.open(1);
      // At once, because the server opens the store next, and the other members would serve it.
      expect([lab.causes(1), lab.pid(1)]).toEqual([["removed s1"], undefined]);
      await Promise.all([lab.join(1, 2), lab.join(4, 2), lab.join(5, 3)]);
      await lab.settled(5, "s1 s2 s3 s4 s5");
      expect((await lab.server(5).members()).lossesSurvived).toBe(2);
      expect(await keysOf(await lab.store(5))).toEqual(["a"]);
    });

    test("a join continues after a kill at each of its steps", async () => {
      await using lab = new EtcdMembers(5);
      await lab.found(1);
      const { directory, name, address } = lab.options(2);
      const joiner = join(import.meta.dirname, "../../../../test/crash/etcd-joiner.ts");
      for (const step of ["invited", "added", "recorded", "started", "caught up"]) {
        const invitation = JSON.stringify(await lab.invite(2, 1));
        const args = [joiner, directory, name, address, invitation, step];
        const [, signal] = await once(spawn(process.execPath, args, { stdio: "inherit" }), "exit");
        expect([step, signal, etcdPhase(directory)]).toEqual([step, "SIGKILL", "joining"]);
        expect(await lab.roles(1)).toMatch(/^(\(\)! )?s1( \(s2\)!?)?$|^\(\) s1$/);
      }
      await lab.open(2);
      await lab.settled(2, "s1 (s2)");
    });

    test("a join whose etcd cannot start leaves nothing, and a learner that never starts is removed", async () => {
      await using lab = new EtcdMembers(6, { limits: { stalledMs: 3000, lockSeconds: 2 } });
      await lab.found(1);
      const { directory, name, address } = lab.options(2);
      const broken = join(lab.root, "etcd");
      const script = `[ "$1" = --version ] && exec ${(await findEtcd()).path} "$1"; echo no disk >&2; exit 1`;
      writeFileSync(broken, `#!/bin/sh\n${script}\n`, { mode: 0o755 });
      await expect(lab.join(2, 1, { programs: [broken] })).rejects.toThrow("it has ended (no disk)");
      expect([await lab.roles(1), existsSync(directory)]).toEqual(["s1", false]);

      const joiner = join(import.meta.dirname, "../../../../test/crash/etcd-joiner.ts");
      const args = [joiner, directory, name, address, JSON.stringify(await lab.invite(2, 1)), "added"];
      await once(spawn(process.execPath, args, { stdio: "inherit" }), "exit");
      await until(() => expect(lab.steps).toContain("s1: remove the etcd member 127.0.6.2"));

      // The only voter hands the store over when it leaves.
      await put(await lab.store(1), "a");
      const removable = join(lab.root, "removable");
      symlinkSync((await findEtcd()).path, removable);
      await lab.join(3, 1, { programs: [removable] });
      const store = await lab.store(3);
      await lab.server(1).leave();
      await lab.settled(3, "s3");
      expect(await keysOf(store)).toEqual(["a"]);

      rmSync(removable);
      await lab.settled(3, "s3", ["no-program s3"]);
    });

    test("an interrupted third join becomes a problem, which its advice ends", async () => {
      await using lab = new EtcdMembers(10, {
        limits: { joinWarningMs: 2000 },
      });
      await lab.found(1);
      await lab.join(2, 1);
      const { directory, name, address } = lab.options(3);
      const joiner = join(import.meta.dirname, "../../../../test/crash/etcd-joiner.ts");
      const args = [joiner, directory, name, address, JSON.stringify(await lab.invite(3, 1)), "added"];
      await once(spawn(process.execPath, args, { stdio: "inherit" }), "exit");
      const fix = expect.stringContaining(`\`heddle server forget ${address}\``);
      await until(() =>
        expect(lab.server(1).problems().map(shown)).toMatchObject([{ code: "etcd-join-stalled", fix }]),
      );
      await lab.server(1).forget(address);
      await lab.settled(1, "s1 (s2)");
      await until(() => expect(lab.server(1).problems()).toEqual([]));
    });

    test("a survivor forces a new cluster through kills, old members stay off, and it grows again", async () => {
      await using lab = new EtcdMembers(7);
      await lab.three();
      const before = await lab.store(3);
      await put(before, "a");
      await lab.lose(1);
      await lab.lose(2);
      await until(() => expect(lab.causes(3)).toContain("no-quorum"));
      await expect(lab.force(3, ["s1"])).rejects.toThrow("you have not confirmed the loss of s2");
      await expect(lab.force(3, ["s1", "s2", "s3"])).rejects.toThrow(
        "s3 still responds, or is no other server",
      );
      await lab.lose(3);
      expect(await lab.force(3, ["s1", "s2"], false)).toBe("prepared");
      // Each process is killed one step later than the one before it.
      const forcer = join(import.meta.dirname, "../../../../test/crash/etcd-forcer.ts");
      const { directory, name, address } = lab.options(3);
      for (const step of ["decided", "forced", "marked"]) {
        const child = spawn(process.execPath, [forcer, directory, name, address, step], { stdio: "inherit" });
        expect([step, await once(child, "exit")]).toEqual([step, [null, "SIGKILL"]]);
      }
      await expect(lab.store(3)).rejects.toMatchObject({ code: "STORE_UNAVAILABLE" });
      await lab.open(3);
      await lab.settled(3, "s3");
      expect(readFileSync(`/proc/${lab.pid(3)}/cmdline`, "utf8")).not.toContain("force");
      const after = await lab.store(3);
      expect([await keysOf(after), hasReplaced(after.id, before.id)]).toEqual([["a"], true]);

      await lab.open(1);
      expect([lab.pid(1), lab.causes(1)]).toEqual([undefined, ["replaced s1"]]);
      await lab.join(1, 3);
      await lab.settled(1, "(s1) s3");
      await lab.lose(3);
      await expect(lab.force(1, ["s3"])).rejects.toThrow("no voter's data");
    });

    test("members that join a forced cluster get the survivor's data, also what its log has lost", async () => {
      await using lab = new EtcdMembers(12);
      await lab.three();
      await put(await lab.store(3), "a");
      // etcd writes its database every 100 ms, but notes a commit in its log only with the next entry.
      await systemClock.sleep(500);
      await Promise.all([1, 2, 3].map((n) => lab.lose(n)));
      await lab.force(3, ["s1", "s2"], false);
      await lab.open(3);
      await lab.settled(3, "s3");
      await Promise.all([lab.join(4, 3), lab.join(5, 3)]);
      await lab.settled(4, "s3 s4 s5");
      const read = async (n: number) => (await (await lab.store(n)).range("")).items;
      const kept = await read(3);
      expect([await read(4), await read(5)]).toEqual([kept, kept]);
    });

    test("members follow a changed address, and a member that has lost its data joins under a new id", async () => {
      await using lab = new EtcdMembers(8);
      await lab.three();
      const s2 = async () => (await lab.server(1).members()).members.find(({ name }) => name === "s2");
      const { id } = (await s2()) ?? {};
      await lab.open(2, 22);
      await until(async () =>
        expect(await s2()).toMatchObject({ id, peerAddress: "127.0.8.22", state: "answering" }),
      );

      await lab.lose(2);
      rmSync(join(lab.options(2).directory, "data"), { recursive: true });
      await lab.open(2, 22);
      expect([lab.pid(2), lab.causes(2)]).toEqual([undefined, ["data-lost s2"]]);
      await lab.server(1).forget("s2");
      await lab.join(2, 1);
      await lab.settled(1, "s1 s2 s3");
      expect((await s2())?.id).not.toBe(id);
    });

    test("a slow disk is named and loses the leader's role, and nobody calls the quorum lost", async () => {
      await using lab = new EtcdMembers(23);
      await lab.three();
      const leader = async () =>
        (await lab.server(2).members()).members.find(({ isLeader }) => isLeader)?.name;
      // As at a reboot of the leader's machine.
      const first = Number((await leader())?.slice(1));
      await lab.server(first).handOver();
      const slow = (first % 3) + 1;
      await until(async () => expect(await leader()).toBe(`s${slow}`));

      const store = await lab.store(first);
      const delay = ["-e", "trace=fdatasync", "-e", "inject=fdatasync:delay_enter=600ms"];
      const tracer = spawn("strace", ["-qq", "-f", "-o", "/dev/null", "-p", String(lab.pid(slow)), ...delay]);
      const seen = new Set<string>();
      const writing = (check: () => unknown) =>
        until(async () => {
          await put(store, "a");
          for (const n of [1, 2, 3]) for (const cause of lab.causes(n)) seen.add(cause);
          await check();
        });
      try {
        await writing(() => expect(lab.causes(slow)).toContain(`disk-slow s${slow}`));
        await writing(async () => expect(await leader()).toBe(`s${(slow % 3) + 1}`));
      } finally {
        tracer.kill();
      }
      await writing(() => expect(lab.causes(slow)).toEqual([]));
      expect(seen).not.toContain("no-quorum");
    });

    test("a member whose database is damaged names the cure, which works", async () => {
      await using lab = new EtcdMembers(21);
      await lab.three();
      await put(await lab.store(1), "a");
      await lab.lose(3);
      // The first two pages describe the file, and stay valid.
      const database = join(lab.options(3).directory, "data/member/snap/db");
      writeFileSync(database, readFileSync(database).fill(0xab, 8192));
      await lab.open(3);
      const fix = expect.stringContaining("`heddle server forget s3` on another server");
      await until(() =>
        expect(lab.server(3).problems().map(shown)).toMatchObject([{ code: "etcd-data-damaged", fix }]),
      );
      await lab.server(1).forget("s3");
      await until(() => expect(lab.causes(3)).toEqual(["removed s3"]));
      await lab.join(3, 1);
      await lab.settled(3, "s1 s2 s3");
      expect(await keysOf(await lab.store(3))).toEqual(["a"]);
    });

    test("a server that was stopped during a join learns its vote and the new member without a quorum", async () => {
      await using lab = new EtcdMembers(22, { limits: { outageMs: 1000 } });
      await lab.found(1);
      await lab.join(2, 1);
      await lab.server(2).close();
      await lab.join(3, 1);
      await lab.settled(1, "s1 s2 s3");
      await lab.lose(1);
      await lab.lose(3);
      await lab.open(2);
      const fix = expect.stringContaining("--force --gone s1 s3` on s2");
      await until(() =>
        expect(lab.server(2).problems().map(shown)).toMatchObject([{ code: "etcd-no-quorum", fix }]),
      );
      expect(await lab.force(2, ["s1", "s3"])).toBe("forced");
    });

    test("a member corrects the client address that a copy has published", async () => {
      await using lab = new EtcdMembers(24, { limits: { misdirectedMs: 1000 } });
      await lab.three();
      const [program = "", ...flags] = argumentsOf(lab.pid(2) ?? 0);
      await lab.lose(2);
      const published = async () => (await lab.server(1).members()).members[1]?.address;
      const copy = [...flags, "--advertise-client-urls=https://127.0.24.22:8504"];
      spawn(program, copy, { cwd: lab.options(2).directory, stdio: "ignore" });
      await until(async () => expect(await published()).toBe("127.0.24.22"));
      await lab.open(2);
      await until(async () => expect(await published()).toBe("127.0.24.2"));
      await lab.settled(1, "s1 s2 s3");
    });

    test("a full database is compacted and defragmented, and takes writes again", async () => {
      await using lab = new EtcdMembers(9, { limits: { databaseBytesMax: 2 * 1024 ** 2 } });
      await lab.found(1);
      await lab.server(1).close();
      const store = await lab.store(1);
      const fill = async () => {
        for (let n = 0; n < 2000; n++) await put(store, "a", Buffer.alloc(100_000, n));
      };
      await expect(fill()).rejects.toMatchObject({ code: "STORE_LIMIT" });
      await lab.open(1);
      await until(() => put(store, "b"));
      expect(lab.steps).toEqual(["s1: reclaim etcd's space"]);
      expect((await lab.server(1).members()).members[0]?.databaseBytes).toBeLessThan(1024 ** 2);
    });

    test("a full database takes writes again beside a learner, which etcd cannot defragment", async () => {
      await using lab = new EtcdMembers(29, { limits: { databaseBytesMax: 2 * 1024 ** 2, careMs: 5000 } });
      await lab.found(1);
      await lab.join(2, 1);
      await lab.settled(1, "s1 (s2)");
      for (const n of [1, 2]) await lab.server(n).close();
      const store = await lab.store(1);
      // Each member's file also holds a few freed values. Large ones could fill the voter well before the learner.
      const fill = async () => {
        for (let n = 0; n < 2000; n++) await put(store, "a", Buffer.alloc(10_000, n));
      };
      await expect(fill()).rejects.toMatchObject({ code: "STORE_LIMIT" });
      for (const n of [1, 2]) await lab.open(n);
      await until(() => expect(lab.steps).toContain("s2: restart the etcd member s2"));
      // A learner that is still full would raise the alarm again after one write.
      await until(async () => {
        for (let n = 0; n < 50; n++) await put(store, "b");
      });
      for (const n of [1, 2]) await lab.settled(n, "s1 (s2)");
      expect(lab.steps.filter((step) => step.includes("restart"))).toHaveLength(1);
    });
  });
});
