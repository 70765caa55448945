/** Rights on an agent: requested once from the servers, and cached while none responds, even after a restart. */
import { expect, onTestFinished, test } from "vitest";
import type { ApiRequest, ApiResponse, RightsAnswer } from "../../../api/index.ts";
import { FabricError } from "../../../base/errors/index.ts";
import { Listeners } from "../../../base/listeners/index.ts";
import { allRights, noRights, type Rights } from "../../../registry/index.ts";
import { MemoryStore } from "../../../store/index.ts";
import { ManualClock } from "../../../test/fakes/manual-clock.ts";
import { LiveSetting } from "../../process/live-setting.ts";
import { NodeRights, tokenTtlMs } from "./node-rights.ts";

type Said = RightsAnswer | "unknown" | "gone";

const denying: RightsAnswer = { enabled: true, accessor: "", defaultAccess: "deny", rules: [] };
const reading: RightsAnswer = {
  ...denying,
  accessor: "a",
  rules: [{ resource: "service", match: "prefix", name: "", access: "read" }],
};
const off: RightsAnswer = { ...denying, enabled: false };

async function agent(says: Record<string, Said>, journal = new MemoryStore()) {
  const clock = new ManualClock();
  const requests: string[] = [];
  const delays: Record<string, Promise<void>> = {};
  const ask = async (request: ApiRequest): Promise<ApiResponse> => {
    const secret = String(request.headers["x-consul-token"] ?? "");
    if (request.target.includes("index="))
      return new Promise((_, reject) => request.signal?.addEventListener("abort", () => reject(gone())));
    requests.push(secret);
    const said = says[secret] ?? "unknown";
    await delays[secret];
    if (said === "gone") throw gone();
    if (said === "unknown") return { status: 403, headers: {}, body: "ACL not found" };
    return { status: 200, headers: { "X-Consul-Index": "7" }, body: JSON.stringify(said) };
  };
  const log = () => undefined;
  const ownToken = new LiveSetting("");
  const rights = await NodeRights.open({ ask, clock, journal, ownToken, onConnected: () => log, log });
  const following = rights.follow();
  onTestFinished(async () => {
    rights.close();
    await following;
  });
  return { rights, says, requests, clock, journal, ownToken, delays };
}

function gone(): FabricError {
  return new FabricError("CONTROL_UNAVAILABLE", "forward: no server");
}

async function reads(rights: NodeRights, secret: string): Promise<boolean> {
  const found: Rights = await rights.of(secret);
  return found.allows("service", "web", "read");
}

test("a token is requested once, and again after its TTL", async () => {
  const { rights, requests, clock } = await agent({ "": denying, t: reading });
  expect(await reads(rights, "")).toBe(false);
  expect(await reads(rights, "t")).toBe(true);
  expect(await reads(rights, "t")).toBe(true);
  expect(requests.filter((secret) => secret === "t")).toHaveLength(1);
  await clock.advance(tokenTtlMs + 1);
  expect(await reads(rights, "t")).toBe(true);
  expect(requests.filter((secret) => secret === "t")).toHaveLength(2);
});

test("only a token without cached rights waits for a failover", async () => {
  const log = () => undefined;
  const clock = new ManualClock();
  const answer = async () => ({ status: 200, headers: {}, body: JSON.stringify(reading) });
  let isConnected = true;
  const waited: unknown[] = [];
  const rights = await NodeRights.open({
    ask: () => (isConnected ? answer() : Promise.reject(gone())),
    askAcrossFailover: ({ headers }) => {
      waited.push(headers["x-consul-token"]);
      return answer();
    },
    clock,
    journal: new MemoryStore(),
    ownToken: new LiveSetting(""),
    onConnected: () => log,
    log,
  });
  onTestFinished(() => rights.close());
  void rights.follow();
  await rights.own;
  isConnected = false;
  expect(await reads(rights, "t")).toBe(true);
  await clock.advance(tokenTtlMs + 1);
  expect(await reads(rights, "t")).toBe(true);
  expect(waited).toEqual(["t"]);
});

test("a new agent learns its rights from a server that admits no node", async () => {
  const log = () => undefined;
  const rights = await NodeRights.open({
    ask: () => Promise.reject(gone()),
    askWithoutSession: async () => ({ status: 200, headers: {}, body: JSON.stringify(reading) }),
    clock: new ManualClock(),
    journal: new MemoryStore(),
    ownToken: new LiveSetting(""),
    onConnected: () => log,
    log,
  });
  void rights.follow();
  onTestFinished(() => rights.close());
  expect(await reads(rights, "")).toBe(true);
});

test("without a server a known token stays valid, and a new one is refused", async () => {
  const { rights, says, clock } = await agent({ "": denying, t: reading });
  expect(await reads(rights, "t")).toBe(true);
  for (const secret of ["t", "new"]) says[secret] = "gone";
  await clock.advance(tokenTtlMs + 1);
  expect(await reads(rights, "t")).toBe(true);
  await expect(reads(rights, "new")).rejects.toMatchObject({ code: "API_NO_SERVER" });
});

test("a deleted token is refused, and removed from the cache", async () => {
  const { rights, says, clock } = await agent({ "": denying, t: reading });
  expect(await reads(rights, "t")).toBe(true);
  says["t"] = "unknown";
  await clock.advance(tokenTtlMs + 1);
  await expect(reads(rights, "t")).rejects.toMatchObject({ code: "REGISTRY_TOKEN_UNKNOWN" });
  says["t"] = "gone";
  await expect(reads(rights, "t")).rejects.toMatchObject({ code: "API_NO_SERVER" });
});

test("no further requests are sent when ACLs are disabled", async () => {
  const { rights, requests } = await agent({ "": off });
  expect(await reads(rights, "")).toBe(true);
  expect(await reads(rights, "t")).toBe(true);
  expect(requests).toEqual([""]);
});

test("the known rights of the own token apply after a restart without a server", async () => {
  const first = await agent({ "": reading });
  expect(await reads(first.rights, "")).toBe(true);
  await expect.poll(() => first.journal.range("acl-rights").then(({ items }) => items.length)).toBe(1);
  first.rights.close();
  const second = await agent({ "": "gone" }, first.journal);
  expect(await reads(second.rights, "")).toBe(true);
});

test("a node that never reached a server does not decide about rights", async () => {
  const { rights, clock } = await agent({ "": "gone" });
  const own = expect(rights.own).rejects.toMatchObject({ code: "API_NO_SERVER" });
  const requests = reads(rights, "");
  const refused = expect(requests).rejects.toMatchObject({ code: "API_NO_SERVER" });
  await Promise.resolve();
  await clock.advance(2001);
  await Promise.all([own, refused]);
});

test("a new token of the agent itself applies immediately", async () => {
  const { rights, requests, ownToken } = await agent({ "": denying, t: reading });
  expect(await reads(rights, "")).toBe(false);
  const changed = new Promise<void>((resolve) => rights.onChange(resolve));
  ownToken.set("t");
  await changed;
  expect(requests).toEqual(["", "t"]);
  expect(await reads(rights, "")).toBe(true);
});

test("a replacement for an unknown token is requested without a delay", async () => {
  const { rights, requests, ownToken } = await agent({ t: reading });
  expect(await reads(rights, "")).toBe(false);
  ownToken.set("t");
  await expect.poll(async () => (await rights.own).spec.accessor).toBe("a");
  expect(await reads(rights, "")).toBe(true);
  expect(requests).toEqual(["", "t"]);
});

test("concurrent requests with one token share one question", async () => {
  const { rights, requests } = await agent({ "": denying, t: reading });
  await reads(rights, "");
  expect(await Promise.all([reads(rights, "t"), reads(rights, "t")])).toEqual([true, true]);
  expect(requests).toEqual(["", "t"]);
});

test("an answer that was under way during a change of rights is not reused", async () => {
  const { rights, requests, ownToken, delays } = await agent({ "": denying, own: denying, t: reading });
  await reads(rights, "");
  delays["t"] = new Promise((resolve) => rights.onChange(resolve));
  const slow = reads(rights, "t");
  ownToken.set("own");
  await slow;
  await reads(rights, "t");
  expect(requests).toEqual(["", "t", "own", "t"]);
});

test("without a server, tokens still expire, including the agent's own", async () => {
  const expiring = { ...reading, expiresAtMs: new ManualClock().wallMs() + 100_000 };
  const { rights, says, clock } = await agent({ "": expiring, t: expiring });
  expect([await reads(rights, ""), await reads(rights, "t")]).toEqual([true, true]);
  says["t"] = "gone";
  await clock.advance(99_999);
  expect([await reads(rights, ""), await reads(rights, "t")]).toEqual([true, true]);
  await clock.advance(1);
  await expect(reads(rights, "t")).rejects.toMatchObject({ code: "REGISTRY_TOKEN_UNKNOWN" });
  expect((await rights.own).spec.rules).toEqual([]);
});

test("without a server, the agent's own token works again when the clock that ended it is corrected", async () => {
  const yearMs = 365 * 24 * 3600_000;
  const { rights, clock } = await agent({
    "": { ...reading, expiresAtMs: new ManualClock().wallMs() + yearMs },
  });
  expect(await reads(rights, "")).toBe(true);
  for (const jumpMs of [2 * yearMs, -2 * yearMs]) {
    clock.jumpWall(jumpMs);
    await clock.advance(60_000);
    expect(await reads(rights, "")).toBe(jumpMs < 0);
  }
});

test("without a server, requests do not inherit the rights of the agent's previous token", async () => {
  const { rights, says, ownToken, journal } = await agent({ "": denying, t: reading });
  await rights.own;
  ownToken.set("t");
  await expect.poll(async () => (await rights.own).spec.accessor).toBe("a");
  says[""] = "gone";
  ownToken.set("");
  const restarted = await agent(says, journal);
  for (const each of [rights, restarted.rights])
    await expect(reads(each, "")).rejects.toMatchObject({ code: "API_NO_SERVER" });
});

test("the rights of a server in the same process apply at once, and before that server at the next start", async () => {
  const { rights, journal } = await agent({ "": "gone" });
  const changes = new Listeners();
  const beside = { own: allRights, onChange: (listener: () => void) => changes.add(listener) };
  const atNextStart = async () => (await agent({ "": "gone" }, journal)).rights.own;
  const waiting = rights.own;
  rights.mirror(beside);
  expect(await waiting).toBe(allRights);
  expect(await atNextStart()).toBe(allRights);

  let notified = 0;
  rights.onChange(() => notified++);
  beside.own = noRights;
  changes.notify();
  changes.notify();
  expect([rights.own, notified]).toEqual([noRights, 1]);
  expect((await atNextStart()).allows("service", "web", "read")).toBe(false);
});
