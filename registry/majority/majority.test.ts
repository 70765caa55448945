import * as fc from "fast-check";
import { expect, onTestFinished, test } from "vitest";
import { parseIp } from "../../base/addr/index.ts";
import { MemoryStore, putRecord } from "../../store/index.ts";
import { ManualClock } from "../../test/fakes/manual-clock.ts";
import { gated } from "../../test/fixtures/gated-store.ts";
import { seatsKey, serverKey } from "../keys.ts";
import { Registry } from "../registry.ts";
import { Majority } from "./majority.ts";
import { type OpenLink, SeatKeeper } from "./seat-keeper.ts";

const silenceMs = 1000;

/** Servers over one store. A test delays a server's watch with `lag`, and its notes to another server with `cuts`. */
class Servers {
  readonly clock = new ManualClock();
  readonly store = new MemoryStore({ clock: this.clock });
  readonly running = new Map<string, Awaited<ReturnType<Servers["open"]>>>();
  /** `ab` loses the notes from a to b. */
  readonly cuts = new Set<string>();
  /** The store answers when these resolve. */
  outage: { readonly reads?: Promise<void>; readonly writes?: Promise<void> } = {};
  #starts = 0;

  readonly voters: number;

  constructor(voters: number) {
    this.voters = voters;
  }

  static async start(names: string) {
    const servers = new Servers(names.length);
    for (const name of names) await servers.start(name);
    await servers.clock.advance(2000);
    return servers;
  }

  at(name: string) {
    const server = this.running.get(name);
    if (!server) throw new Error(`${name} does not run`);
    return server;
  }

  get terms() {
    return [...this.running.values()].map(({ majority }) => majority.term);
  }

  async start(name: string) {
    this.running.get(name)?.kill();
    const pulse = `${name}${this.#starts++}`;
    this.running.set(name, await this.open(name, pulse));
    const record = { id: name, name, address: parseIp("192.0.2.1"), port: 8502, datacenter: "dc1", pulse };
    await this.store.txn({
      success: [putRecord(serverKey(name), { ...record, version: "1", startedAtMs: 0 })],
    });
  }

  /** The other servers have removed its record. */
  async reap(name: string) {
    await this.store.txn({ success: [{ op: "delete", key: serverKey(name) }] });
  }

  async open(name: string, process: string) {
    const { clock } = this;
    const state = {
      ranges: 0,
      written: 0,
      isDead: false,
      lag: undefined as PromiseWithResolvers<void> | undefined,
    };
    const alive = () => (state.isDead ? new Promise<void>(() => {}) : Promise.resolve());
    const store = gated(this.store, {
      beforeTxn: () => this.outage.writes ?? alive(),
      beforeRange: async () => {
        state.ranges++;
        await this.outage.reads;
      },
      beforeBatch: async () => state.lag?.promise,
    });
    const registry = await Registry.open({ store, clock, datacenter: "dc1", shared: true });
    const common = { registry, store, clock };
    const onLeft = () => keeper.request();
    const majority = new Majority({ ...common, process, storeRevision: () => state.written, onLeft });
    const keeper: SeatKeeper = new SeatKeeper({
      ...common,
      majority,
      self: () => ({ member: name, process }),
      voters: () => this.voters,
      dial: async (other) => this.#link(name, other.id, other.pulse),
    });
    const catchUp = () => {
      state.lag?.resolve();
      state.lag = undefined;
    };
    onTestFinished(async () => {
      catchUp();
      await registry.close();
    });
    return {
      process,
      state,
      registry,
      majority,
      keeper,
      catchUp,
      lag() {
        state.lag ??= Promise.withResolvers();
      },
      kill() {
        state.isDead = true;
      },
      /** Each returns the revision that the client learns. */
      async write() {
        const { revision } = await store.txn({ success: [putRecord("x", 1)] });
        state.written = Math.max(state.written, revision);
        await majority.spread();
        return revision;
      },
      async read() {
        await majority.confirm();
        const revision = registry.index;
        await majority.spread();
        return revision;
      },
    };
  }

  #link(from: string, to: string, process: string | undefined): OpenLink | undefined {
    const other = this.running.get(to);
    const isCut = () => this.cuts.has(from + to) || other?.state.isDead;
    if (other?.process !== process || isCut()) return undefined;
    const { promise: closed, resolve: close } = Promise.withResolvers<void>();
    return {
      closed,
      close: () => close(),
      ask: async (note) => {
        if (!isCut()) return other?.majority.answer(note);
        await this.clock.sleep(silenceMs);
        close();
        return undefined;
      },
    };
  }

  /** Returns the result after this time: a revision, an error's code, or "waiting". */
  async after(delayMs: number, request: Promise<unknown>) {
    let result: unknown = "waiting";
    request.then(
      (value) => (result = value),
      (error) => (result = error.code),
    );
    await this.clock.advance(delayMs);
    return result;
  }
}

test("three servers confirm a read without the store", async () => {
  const servers = await Servers.start("abc");
  const written = await servers.at("a").write();
  const { state, read } = servers.at("c");
  const before = state.ranges;
  expect(await servers.after(0, read())).toBe(written);
  expect(state.ranges).toBe(before);
});

test("two servers ask the store", async () => {
  expect((await Servers.start("ab")).terms).toEqual([undefined, undefined]);
});

test.for(["abc", "abcde"])(
  "a read waits for an acknowledged write, although only the writer of %s has it",
  async (names) => {
    const servers = await Servers.start(names);
    const others = [...names.slice(1)].map((name) => servers.at(name));
    for (const each of others) each.lag();
    const written = await servers.at("a").write();
    servers.at("a").kill();
    const reads = others.map(({ read }) => read());
    expect(await servers.after(100, Promise.any(reads))).toBe("waiting");
    for (const each of others) each.catchUp();
    await servers.clock.advance(100);
    expect(Math.min(...(await Promise.all(reads)))).toBeGreaterThanOrEqual(written);
  },
);

test("a read does not go back behind the answer of another server", async () => {
  const servers = await Servers.start("abc");
  for (const name of "bc") servers.at(name).lag();
  const { revision } = await servers.store.txn({ success: [putRecord("x", 1)] });
  await servers.clock.advance(0);
  // As the answer of a blocking query, which no round precedes.
  expect(servers.at("a").registry.index).toBe(revision);
  await servers.at("a").majority.spread();
  servers.at("a").kill();
  expect(await servers.after(100, Promise.any([servers.at("b").read(), servers.at("c").read()]))).toBe(
    "waiting",
  );
});

test("a server that has not seen the end of a term gets no confirmation in it", async () => {
  const servers = await Servers.start("abc");
  servers.at("c").lag();
  await servers.after(0, servers.at("a").keeper.close());
  await servers.store.txn({ success: [putRecord("x", 1)] });
  servers.at("a").kill();
  expect(servers.at("b").majority.seats).toMatchObject({ taken: {} });
  expect(servers.at("c").majority.term).toBeDefined();
  expect(servers.at("b").majority.answer(["c", servers.at("c").majority.term ?? 0, 0])[1]).toBe(0);
  expect(await servers.after(100, servers.at("c").read())).toBe("waiting");
});

test("a silent server delays one read by 20 ms, and the others then ask the store until it returns", async () => {
  const servers = await Servers.start("abc");
  const { majority, read } = servers.at("a");
  const [first = ""] = majority.links.keys();
  servers.cuts.add(`a${first.charAt(0)}`);
  expect(await servers.after(20, read())).toBeTypeOf("number");
  expect(await servers.after(0, read())).toBeTypeOf("number");
  await servers.clock.advance(silenceMs);
  expect(servers.terms).toEqual([undefined, undefined, undefined]);
  expect(await servers.after(0, servers.at("b").write())).toBeTypeOf("number");
  servers.cuts.clear();
  await servers.clock.advance(5000);
  expect(servers.terms).not.toContain(undefined);
});

test("a server that reaches no other one writes and reads through the store", async () => {
  const servers = await Servers.start("abc");
  servers.cuts.add("ab").add("ac");
  expect(await servers.after(silenceMs + 100, servers.at("a").write())).toBeTypeOf("number");
  expect(await servers.after(0, servers.at("a").read())).toBeTypeOf("number");
});

test("the last server works on if the two others were lost one after the other", async () => {
  const servers = await Servers.start("abc");
  for (const name of "bc") {
    servers.at(name).kill();
    await servers.reap(name);
    await servers.clock.advance(0);
  }
  expect(await servers.after(0, servers.at("a").write())).toBeTypeOf("number");
});

test("two of four servers work on if the others were lost at once", async () => {
  const servers = await Servers.start("abcd");
  for (const name of "cd") servers.at(name).kill();
  for (const name of "cd") await servers.reap(name);
  expect(await servers.after(6000, servers.at("a").write())).toBeTypeOf("number");
});

test.for([
  ["one of them starts", (servers: Servers) => servers.start("b")],
  ["the operator forgets one", (servers: Servers) => servers.at("a").keeper.forget("b")],
] as const)("after two servers were lost at once, the third refuses requests until %s", async ([, fix]) => {
  const servers = await Servers.start("abc");
  const { majority, keeper, read, write } = servers.at("a");
  for (const name of "bc") servers.at(name).kill();
  await keeper.forget("b");
  expect(majority.seats?.taken).toHaveProperty("b");
  for (const name of "bc") await servers.reap(name);
  expect(await servers.after(6000, write())).toBe("STORE_UNAVAILABLE");
  expect(await servers.after(0, read())).toBe("STORE_UNAVAILABLE");
  expect(majority.absent.toSorted()).toEqual(["b", "c"]);
  await fix(servers);
  expect(await servers.after(0, write())).toBeTypeOf("number");
  expect(majority.absent).toEqual([]);
});

test.for([4500, 5500, 20_000])("an outage of the store of %i ms counts against no server", async (cutMs) => {
  const servers = await Servers.start("abc");
  const { clock } = servers;
  const { majority, keeper } = servers.at("a");
  servers.outage = { reads: clock.sleep(cutMs), writes: clock.sleep(cutMs + 2000) };
  majority.leave();
  keeper.request();
  for (let atMs = 0; atMs < cutMs + 3000; atMs += 250) {
    await clock.advance(250);
    expect(majority.absent).toEqual([]);
  }
  expect(servers.terms).not.toContain(undefined);
});

test("the record of another store binds no server", async () => {
  const servers = new Servers(1);
  const seats = { store: "another", taken: { a: "a", b: "b", c: "c" }, size: 3 };
  await servers.store.txn({ success: [putRecord(seatsKey, seats)] });
  await servers.start("a");
  expect(await servers.after(0, servers.at("a").write())).toBeTypeOf("number");
});

test("a write is acknowledged while memory lags, if the record gathers", async () => {
  const servers = await Servers.start("ab");
  servers.at("a").lag();
  expect(await servers.after(200, servers.at("a").write())).toBeTypeOf("number");
});

test("no read misses what a client has learned, and the majority returns after any faults", async () => {
  const name = fc.constantFrom(..."abc");
  const kind = fc.constantFrom("read", "read", "write", "write", "lag", "catch up", "cut", "heal", "restart");
  const step = fc.record({ kind, at: name, to: name, thenMs: fc.constantFrom(0, 0, 0, 30, 1100) });
  await fc.assert(
    fc.asyncProperty(fc.array(step, { minLength: 10, maxLength: 40 }), async (steps) => {
      const servers = await Servers.start("abc");
      const outdated: unknown[] = [];
      let learned = 0;
      for (const { kind, at, to, thenMs } of steps) {
        const server = servers.at(at);
        const before = learned;
        const learn = (revision: number) => {
          if (server.state.isDead) return;
          if (revision < before) outdated.push({ at, revision, before });
          learned = Math.max(learned, revision);
        };
        if (kind === "read" || kind === "write") server[kind]().then(learn, () => {});
        else if (kind === "lag") server.lag();
        else if (kind === "catch up") server.catchUp();
        else if (kind === "cut") servers.cuts.add(at + to);
        else if (kind === "heal") servers.cuts.clear();
        else await servers.start(at);
        await servers.clock.advance(thenMs);
      }
      servers.cuts.clear();
      for (const server of servers.running.values()) server.catchUp();
      await servers.clock.advance(40_000);
      expect(outdated).toEqual([]);
      expect(servers.terms).not.toContain(undefined);
    }),
    { numRuns: 60 },
  );
});
