/** The authority over time: nodes that return late, rotation, and loss. */
import { cpSync, rmSync } from "node:fs";
import { join } from "node:path";
import * as fc from "fast-check";
import { afterEach, beforeEach, describe, expect, onTestFinished, test, vi } from "vitest";
import { systemClock } from "../../base/clock/index.ts";
import { followAuthorities } from "../../daemon/agent/connection/server-connection.ts";
import { MemoryStore } from "../../store/index.ts";
import { type TestAgent, TestFabric, type TestServer } from "../../test/control/fabric.ts";
import { ManualClock } from "../../test/fakes/manual-clock.ts";
import { runFor } from "../../test/fakes/running-time.ts";
import { testDirectory } from "../../test/fixtures/directory.ts";
import { AgentTrust } from "./agent-trust.ts";
import { createKeyPair, createRequest, requestedKey } from "./authority.ts";
import { bridgesOf, nextStep, stepOf, trustedAuthorities, waitedFor } from "./authority-state.ts";
import { CertificateIssuer } from "./certificate-issuer.ts";
import { fingerprintOf, parseToken } from "./join-token.ts";
import { authorityKey } from "./keys.ts";

const hourMs = 3600_000;
const dayMs = 24 * hourMs;
const code = (expected: string, message = /./) =>
  expect.objectContaining({ code: expected, message: expect.stringMatching(message) });

describe("a node whose certificate has expired", () => {
  let clock: ManualClock;
  let issuer: CertificateIssuer;
  let store: MemoryStore;
  let key: string;

  beforeEach(async () => {
    clock = new ManualClock(Date.now());
    store = new MemoryStore({ clock });
    issuer = new CertificateIssuer({ store, clock });
    const pair = await createKeyPair();
    ({ key } = pair);
    const { id, secret } = parseToken((await issuer.createToken({})).text);
    await issuer.enroll({ tokenId: id, secret, node: "n1", request: pair.request });
  });

  const readmit = async (withKey = key) => issuer.readmit("n1", createRequest(withKey));

  /** Lets time pass on both clocks, and runs the cleanup. */
  async function pass(ms: number): Promise<void> {
    clock.jumpWall(ms);
    await issuer.dropEnded(await runFor(store, ms));
  }

  test("gets a new one for its key, for thirty days", async () => {
    await pass(20 * dayMs);
    await expect(readmit()).resolves.toBeDefined();
    await pass(31 * dayMs - 1);
    await expect(readmit()).resolves.toBeDefined();
    await pass(31 * dayMs);
    await expect(readmit()).rejects.toEqual(
      code("CONTROL_IDENTITY_REFUSED", /does not know its key.*token create --node n1/),
    );
    expect(await issuer.authorities.issued()).toEqual([]);
  });

  test("is refused with another key, and so is another node with its key", async () => {
    const other = await createKeyPair();
    const unknownNode = code("CONTROL_IDENTITY_REFUSED", /does not know it.*token create/);
    await expect(readmit(other.key)).rejects.toEqual(unknownNode);
    await expect(issuer.readmit("n2", createRequest(key))).rejects.toEqual(unknownNode);
  });

  test("is refused if it was revoked or forgotten", async () => {
    await issuer.revoke("n1");
    await expect(readmit()).rejects.toEqual(code("CONTROL_IDENTITY_REFUSED", /is revoked/));
    await issuer.forget("n1");
    await expect(readmit()).rejects.toEqual(code("CONTROL_IDENTITY_REFUSED", /does not know it/));
  });

  test("is recognized by its previous key if it crashed during a renewal", async () => {
    const next = await createKeyPair();
    const later = await createKeyPair();
    const by = (pair: { readonly request: string }) => requestedKey(pair.request);
    const first = { request: createRequest(key) };
    await issuer.renew("n1", 0, next.request, await by(first));
    clock.jumpWall(2 * dayMs);
    for (const one of [key, next.key]) await expect(readmit(one)).resolves.toBeDefined();
    await issuer.renew("n1", 0, later.request, await by(next));
    await expect(readmit()).rejects.toEqual(code("CONTROL_IDENTITY_REFUSED"));
  });

  test("is not forgotten because the clock is ahead, or was behind at its last renewal", async () => {
    for (const wrongMs of [730 * dayMs, -60 * dayMs]) {
      clock.jumpWall(wrongMs);
      await pass(dayMs);
      await expect(readmit()).resolves.toBeDefined();
      clock.jumpWall(-wrongMs);
      await pass(dayMs);
      await expect(readmit()).resolves.toBeDefined();
    }
  });
});

test.each(["now", "rotate", "reset"] as const)(
  "reset() succeeds although %s() writes first",
  async (call) => {
    const store = new MemoryStore();
    const open = () => new CertificateIssuer({ store, clock: systemClock }).authorities;
    const txn = store.txn.bind(store);
    let replaced: readonly string[] = [];
    vi.spyOn(store, "txn").mockImplementationOnce(async (read) => {
      const outdated = await txn(read);
      await open()[call]();
      replaced = trustedAuthorities(await open().state());
      return outdated;
    });
    const state = await open().reset();
    expect(await open().state()).toEqual(state);
    expect([stepOf(state), state.resets]).toEqual(["steady", call === "reset" ? 2 : 1]);
    expect(replaced).not.toContain(state.certificate);
  },
);

describe("a rotation", () => {
  let clock: ManualClock;
  let store: MemoryStore;
  /** The state of a newly started server. */
  const issuer = () => new CertificateIssuer({ store, clock });

  beforeEach(() => {
    clock = new ManualClock(Date.now());
    store = new MemoryStore({ clock });
  });

  async function enroll(node: string): Promise<{ readonly chain: string; readonly authority: string }> {
    const { id, secret } = parseToken((await issuer().createToken({})).text);
    const { request } = await createKeyPair();
    return issuer().enroll({ tokenId: id, secret, node, request });
  }

  async function renew(node: string): Promise<void> {
    const { request } = await createKeyPair();
    await issuer().renew(node, 0, request, "key");
  }

  const step = async () => stepOf(await issuer().authorities.state());

  test("waits for every node at each step, whichever server checks", async () => {
    for (const node of ["n1", "n2"]) await enroll(node);
    const [before] = trustedAuthorities(await issuer().authorities.state());
    await issuer().authorities.rotate();
    await expect(issuer().authorities.rotate()).rejects.toEqual(code("CONTROL_ROTATION_UNDER_WAY"));
    await renew("n1");
    expect([await issuer().authorities.advance(), await step()]).toEqual([undefined, "distributing"]);
    await renew("n2");
    const taken = await Promise.all([issuer().authorities.advance(), issuer().authorities.advance()]);
    expect([taken.filter(Boolean).length, await step()]).toEqual([1, "moving"]);
    for (const node of ["n1", "n2"]) {
      expect(await issuer().authorities.advance()).toBeUndefined();
      await renew(node);
    }
    await issuer().authorities.advance();
    const after = await issuer().authorities.state();
    expect([stepOf(after), trustedAuthorities(after).length]).toEqual(["steady", 1]);
    expect(trustedAuthorities(after)).not.toContain(before);
    await issuer().authorities.rotate();
    expect(await step()).toBe("distributing");
  });

  /** Lets time pass on both clocks, and returns the step after the next check. */
  async function stepAfter(ms: number): Promise<string> {
    clock.jumpWall(ms);
    await issuer().authorities.advance(await runFor(store, ms));
    return step();
  }

  test("continues after a day without a node that is off", async () => {
    await enroll("n1");
    await issuer().authorities.rotate();
    expect(await stepAfter(dayMs - hourMs)).toBe("distributing");
    await enroll("n2");
    expect(await stepAfter(hourMs)).toBe("moving");
    expect(await stepAfter(dayMs - 2 * hourMs)).toBe("moving");
    expect(await stepAfter(2 * hourMs)).toBe("steady");
  });

  test("takes no step because the clock is far ahead", async () => {
    await enroll("n1");
    await issuer().authorities.rotate();
    clock.jumpWall(730 * dayMs);
    expect(await stepAfter(hourMs)).toBe("distributing");
  });

  test("sends a bridge for thirty days, and keeps the last ones beyond that", async () => {
    for (let rotations = 0; rotations < 7; rotations++) {
      await issuer().authorities.rotate();
      while (await issuer().authorities.advance());
      const state = await issuer().authorities.state();
      expect([bridgesOf(state, clock.wallMs()).length, state.bridges?.length]).toEqual([
        1,
        Math.min(rotations + 1, 5),
      ]);
      clock.jumpWall(30 * dayMs);
    }
  });

  test("never signs with an authority that a node does not trust, nor removes one that signed a valid certificate", async () => {
    const [a, b] = pems;
    const record = { fabric: "f", certificate: a, key: "" };
    const node = fc.record({
      generation: fc.constant(0),
      keys: fc.constant([]),
      untilMs: fc.integer({ min: 0, max: 3 * dayMs }),
      by: fc.constantFrom(fingerprintOf(a), fingerprintOf(b)),
      believes: fc.subarray([fingerprintOf(a), fingerprintOf(b)]),
    });
    await fc.assert(
      fc.property(
        fc.array(node),
        fc.integer({ min: 0, max: 2 * dayMs }),
        fc.boolean(),
        (issued, nowMs, moving) => {
          const state = {
            ...record,
            stepSinceMs: 0,
            ...(moving ? { certificate: b, former: a } : { next: { certificate: b, key: "" } }),
          };
          const goesOn = nextStep(state, issued, nowMs, dayMs) !== undefined;
          const good = issued.filter(({ untilMs }) => untilMs > nowMs);
          const behind = good.filter(
            ({ by, believes }) => !believes.includes(fingerprintOf(b)) || (moving && by === fingerprintOf(a)),
          );
          expect(goesOn).toBe(behind.length === 0 || nowMs >= dayMs);
          expect(waitedFor(state, issued, nowMs)).toEqual(behind);
        },
      ),
    );
  });
});

describe("over the wire", () => {
  let fabric: TestFabric;
  let directory: string;
  let issuer: CertificateIssuer;
  let trusts: AgentTrust[];
  const lifeMs = 1500;

  beforeEach(() => {
    fabric = new TestFabric();
    directory = testDirectory();
    issuer = new CertificateIssuer({ store: fabric.store, clock: systemClock });
    trusts = [];
  });
  afterEach(async () => {
    for (const trust of trusts) await trust.close();
    await fabric.close();
  });

  async function agentOf(
    server: TestServer,
    node: string,
    token?: string,
  ): Promise<TestAgent & { readonly log: string[]; readonly trust: AgentTrust }> {
    const log: string[] = [];
    const trust = await AgentTrust.open({
      node,
      directory: join(directory, node),
      servers: [server.address],
      clock: systemClock,
      random: () => 0,
      ...(token !== undefined && { token }),
      log: (event) => log.push(event.kind === "certified" ? event.how : event.kind),
    });
    trusts.push(trust);
    const agent = fabric.agent([server.address], { trust, node: fabric.identity(node, idOf(node)) });
    followAuthorities(trust, agent.client);
    return { ...agent, log, trust };
  }

  const idOf = (node: string) => `00000000-0000-4000-8000-00000000000${node.at(-1)}`;
  const connected = ({ client }: TestAgent) => vi.waitFor(() => expect(client.state.connected).toBe(true));
  const tokenOf = async (spec = {}) => (await issuer.createToken(spec)).text;

  /** Resolves when the rotation is complete. */
  async function rotate(): Promise<void> {
    await issuer.authorities.rotate();
    await vi.waitFor(
      async () => {
        await issuer.authorities.advance({ hasLasted: () => true });
        expect(stepOf(await issuer.authorities.state())).toBe("steady");
      },
      { interval: 50 },
    );
  }

  test("a node that was off for longer than its certificate's lifetime returns with its key", async () => {
    const short = new CertificateIssuer({
      store: fabric.store,
      clock: systemClock,
      limits: { nodeCertificateMs: lifeMs },
    });
    const server = await fabric.server({ trust: short });
    const first = await agentOf(server, "n1", await tokenOf());
    await connected(first);
    await first.trust.close();
    await first.client.close();
    const { untilMs } = (await issuer.authorities.issued())[0] ?? { untilMs: 0 };
    await vi.waitFor(() => expect(Date.now()).toBeGreaterThan(untilMs + 1000));
    const again = await agentOf(server, "n1");
    await connected(again);
    expect(again.log[0]).toBe("returned");
    expect(server.events).toContainEqual({ kind: "cameBack", node: "n1" });
  });

  test("a rotation disconnects no node, and earlier tokens stay valid", async () => {
    const server = await fabric.server({ trust: issuer });
    const token = await tokenOf({ uses: 2 });
    const agent = await agentOf(server, "n1", token);
    await connected(agent);
    const [before] = trustedAuthorities(await issuer.authorities.state());
    await issuer.authorities.rotate();
    await vi.waitFor(() => expect(agent.log).toEqual(["enrolled", "renewed"]));
    await vi.waitFor(async () => expect(await issuer.authorities.advance()).toBeDefined());
    await connected(await agentOf(server, "n2", token));
    await vi.waitFor(() => expect(agent.log.length).toBeGreaterThan(2));
    await vi.waitFor(async () => {
      await issuer.authorities.advance();
      expect(stepOf(await issuer.authorities.state())).toBe("steady");
    });
    expect(trustedAuthorities(await issuer.authorities.state())).not.toContain(before);
    expect(agent.events.filter(({ kind }) => kind !== "connected")).toEqual([]);
    await agent.client.close();
    await agent.trust.close();
    await connected(await agentOf(server, "n1"));
  });

  test("a node that crashed before it stored its certificate of the new authority returns with its key", async () => {
    const server = await fabric.server({ trust: issuer });
    const agent = await agentOf(server, "n1", await tokenOf());
    await connected(agent);
    await issuer.authorities.rotate();
    await vi.waitFor(() => expect(agent.log).toEqual(["enrolled", "renewed"]));
    const files = join(directory, "n1");
    const copy = join(directory, "copy");
    cpSync(files, copy, { recursive: true });
    await issuer.authorities.advance();
    await vi.waitFor(() => expect(agent.log).toHaveLength(3));
    await agent.client.close();
    await agent.trust.close();
    cpSync(copy, files, { recursive: true });
    await issuer.authorities.advance();
    expect(stepOf(await issuer.authorities.state())).toBe("steady");

    const again = await agentOf(await fabric.server({ trust: issuer }), "n1");
    await connected(again);
    expect(again.log).toEqual(["returned"]);
  });

  describe("during a renewal", () => {
    /** Starts a rotation, and holds back the server's reply to the renewal that it causes. */
    async function renewing() {
      const server = await fabric.server({ trust: issuer });
      const clock = new ManualClock(Date.now());
      const log: string[] = [];
      const trust = await AgentTrust.open({
        node: "n1",
        directory,
        servers: [server.address],
        clock,
        token: await tokenOf(),
        log: (event) => log.push(event.kind === "certified" ? event.how : event.kind),
      });
      trusts.push(trust);
      await trust.credentials(server.address);
      const issued = Promise.withResolvers<void>();
      const reply = Promise.withResolvers<void>();
      const renew = issuer.renew.bind(issuer);
      vi.spyOn(issuer, "renew").mockImplementationOnce(async (...args) => {
        const certificate = await renew(...args);
        issued.resolve();
        await reply.promise;
        return certificate;
      });
      const announce = async () => {
        const state = await issuer.authorities.state();
        trust.applySummary({
          signs: fingerprintOf(state.certificate),
          believed: trustedAuthorities(state).map(fingerprintOf),
        });
      };
      await issuer.authorities.rotate();
      await announce();
      await clock.advance(10_000);
      await issued.promise;
      return { trust, clock, log, announce, reply: reply.resolve };
    }

    test("the next step of a rotation causes another renewal", async () => {
      const { clock, log, announce, reply } = await renewing();
      await issuer.authorities.advance();
      await announce();
      reply();
      await vi.waitFor(() => expect(log).toEqual(["enrolled", "renewed"]));
      await clock.advance(10_000);
      await vi.waitFor(() => expect(log).toEqual(["enrolled", "renewed", "renewed"]));
      await issuer.authorities.advance();
      expect(stepOf(await issuer.authorities.state())).toBe("steady");
    });

    test("close() waits for a silent server for a limited time", async () => {
      const { trust, clock, log, reply } = await renewing();
      await Promise.all([trust.close(), clock.advance(5000)]);
      expect(log).toEqual(["enrolled"]);
      reply();
    });

    test("close() waits until the certificate is stored", async () => {
      const { trust, log, reply } = await renewing();
      const closed = trust.close();
      reply();
      await closed;
      expect(log).toEqual(["enrolled", "renewed"]);
    });
  });

  test("a node that was off during a whole rotation gets the new authority", async () => {
    const limits = { nodeCertificateMs: lifeMs, rotationStepMs: lifeMs };
    const quick = new CertificateIssuer({ store: fabric.store, clock: systemClock, limits });
    const server = await fabric.server({ trust: quick });
    const off = await agentOf(server, "n1", await tokenOf());
    await connected(off);
    await off.trust.close();
    await off.client.close();
    issuer = quick;
    for (let rotations = 0; rotations < 2; rotations++) await rotate();
    const again = await agentOf(server, "n1");
    await connected(again);
    expect(again.log[0]).toBe("returned");
  });

  test("a reset invalidates all certificates, and admits known nodes again with one token and their keys", async () => {
    const server = await fabric.server({ trust: issuer });
    const agent = await agentOf(server, "n1", await tokenOf());
    await connected(agent);
    await issuer.authorities.reset();
    await vi.waitFor(() => expect(agent.client.state.connected).toBe(false));
    await agent.client.close();
    await agent.trust.close();
    const token = await tokenOf({ uses: 2 });
    const again = await agentOf(server, "n1", token);
    await connected(again);
    expect(again.log[0]).toBe("enrolled");
    rmSync(join(directory, "n1"), { recursive: true });
    const thief = await agentOf(server, "n1", token);
    await vi.waitFor(() => expect(thief.client.state.error?.code).toBe("CONTROL_TOKEN_REFUSED"));
  });

  test("a store from before an authority change is reported at both ends, and admits nodes with unknown keys", async () => {
    const { store } = fabric;
    const server = await fabric.server({ trust: issuer });
    const use = async (at: TestServer, token?: string) => {
      const agent = await agentOf(at, "n1", token);
      onTestFinished(() => agent.trust.close());
      return agent;
    };
    const left = async ({ client, trust }: Awaited<ReturnType<typeof use>>) => {
      await trust.close();
      await client.close();
    };
    const first = await use(server, await tokenOf());
    await connected(first);
    await left(first);
    // The store does not know the node's newer keys.
    const { items } = await store.range("trust/");
    const copy = items.filter(({ key }) => !key.includes("issued"));
    await issuer.authorities.reset();
    const second = await use(server, await tokenOf());
    await connected(second);
    await left(second);
    await server.close();

    await store.txn({
      success: (await store.range("trust/")).items.map(({ key }) => ({ op: "delete", key })),
    });
    await store.txn({ success: copy.map(({ key, value }) => ({ op: "put", key, value })) });
    issuer = new CertificateIssuer({ store, clock: systemClock });
    const later = await fabric.server({ trust: issuer });
    const lost = await use(later);
    const unknown = code("CONTROL_IDENTITY_REFUSED", /from an unknown authority.*heddle ca reset --force/);
    await vi.waitFor(() => expect(lost.client.state.error).toEqual(unknown));
    const why = expect.stringMatching(/does not trust the authority/);
    await vi.waitFor(() =>
      expect(later.events).toContainEqual(
        expect.objectContaining({ kind: "peerRefused", why, address: "127.0.0.1" }),
      ),
    );
    await left(lost);

    await issuer.authorities.reset();
    const refused = async (token: string) => {
      const agent = await use(later, token);
      await vi.waitFor(() => expect(agent.log).toContain("token refused"));
      await left(agent);
    };
    await refused(await tokenOf());
    const again = await use(later, await tokenOf({ readmits: true }));
    await connected(again);
    await left(again);
    await issuer.revoke("n1");
    rmSync(join(directory, "n1"), { recursive: true });
    const revoked = await use(later, await tokenOf({ readmits: true }));
    await vi.waitFor(() => expect(revoked.client.state.error?.code).toBe("CONTROL_TOKEN_REFUSED"));
  });

  test("a lost authority is not replaced silently, and running servers continue until it is", async () => {
    const server = await fabric.server({ trust: issuer });
    const agent = await agentOf(server, "n1", await tokenOf());
    await connected(agent);
    await fabric.store.txn({ success: [{ op: "delete", key: authorityKey }] });
    const other = new CertificateIssuer({ store: fabric.store, clock: systemClock });
    await expect(other.authorities.now()).rejects.toEqual(code("CONTROL_AUTHORITY_LOST", /heddle ca reset/));
    const later = await fabric.server({ trust: other });
    expect(later.events).toContainEqual(expect.objectContaining({ kind: "certifyFailed" }));
    expect(agent.client.state.connected).toBe(true);
    await other.authorities.reset();
    await agent.client.close();
    await agent.trust.close();
    await connected(await agentOf(later, "n1", (await other.createToken({})).text));
  });

  test("a damaged record counts as lost", async () => {
    const store = fabric.store;
    await store.txn({
      success: [{ op: "put", key: authorityKey, value: Buffer.from('{"certificate":"x"}') }],
    });
    await expect(issuer.authorities.state()).rejects.toEqual(code("CONTROL_AUTHORITY_LOST", /is damaged/));
    await issuer.authorities.reset();
    await expect(issuer.createToken({})).resolves.toBeDefined();
  });
});

/** Two authorities for tests that need only their fingerprints. */
const pems = (await Promise.all(
  [1, 2].map(async () => {
    const store = new MemoryStore();
    return (
      trustedAuthorities(await new CertificateIssuer({ store, clock: systemClock }).authorities.state())[0] ??
      ""
    );
  }),
)) as unknown as readonly [string, string];
