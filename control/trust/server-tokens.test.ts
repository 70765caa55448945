import { expect, test } from "vitest";
import { MemoryStore } from "../../store/index.ts";
import { ManualClock } from "../../test/fakes/manual-clock.ts";
import { parseServerToken, parseToken } from "./join-token.ts";
import { JoinTokens } from "./join-tokens.ts";
import { tokensPrefix } from "./keys.ts";
import { trustLimits } from "./limits.ts";
import { checkServerToken, spendServerToken } from "./server-tokens.ts";

async function created() {
  const clock = new ManualClock();
  const store = new MemoryStore({ clock });
  const tokens = new JoinTokens(store, clock, trustLimits);
  const { text } = await tokens.create({ role: "server", ttlMs: 1000 }, "f".repeat(43));
  const { id, secret } = parseServerToken(text);
  const spend = (claim: string) => spendServerToken(store, clock, { tokenId: id, secret, claim });
  return { clock, store, tokens, text, id, spend };
}

test("a token admits one server, which may repeat its request until the token expires", async () => {
  const { clock, tokens, spend } = await created();
  await spend("mine");
  expect(await tokens.list()).toEqual([]);
  await tokens.create({}, "f".repeat(43));
  await spend("mine");
  await expect(spend("another")).rejects.toThrow("used up");
  await clock.advance(1000);
  await expect(spend("mine")).rejects.toThrow("expired");
});

test("two servers cannot share the last use", async () => {
  const { spend } = await created();
  const results = await Promise.allSettled([spend("a"), spend("b")]);
  expect(results.map(({ status }) => status).toSorted()).toEqual(["fulfilled", "rejected"]);
});

test("a wrong secret and a revoked token are refused", async () => {
  const { clock, store, tokens, id, spend } = await created();
  await expect(checkServerToken(store, clock, { tokenId: id, secret: "x", claim: "" })).rejects.toThrow(
    "unknown",
  );
  expect(await tokens.remove(id)).toBe(true);
  await expect(spend("mine")).rejects.toThrow("unknown");
});

test("neither its text nor its record passes for the token of a node", async () => {
  const { store, text } = await created();
  expect(() => parseToken(text)).toThrow("it admits a server");
  expect((await store.range(tokensPrefix)).items).toEqual([]);
});
