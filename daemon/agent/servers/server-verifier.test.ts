import { expect, test } from "vitest";
import { ManualClock } from "../../../test/fakes/manual-clock.ts";
import { learningLimits } from "../../process/limits.ts";
import { KnownServers } from "../connection/known-servers.ts";
import { ServerVerifier } from "./server-verifier.ts";

function verifying(nodeCount: number) {
  const clock = new ManualClock();
  const s2 = { isUp: false, attempts: 0 };
  const known = new KnownServers({ configured: ["s1:1"], fabric: () => "", random: () => 0 });
  const find = async (address: string) => {
    s2.attempts++;
    if (!s2.isUp)
      throw new Error(`reach server ${address}: it does not answer; the agent retries automatically`);
    return address;
  };
  const verifier = new ServerVerifier({ known, find, nodeCount: () => nodeCount, clock, random: () => 1 });
  known.onChange(() => verifier.update());
  const learn = (addresses: readonly string[], isMissing = false) =>
    known.learn("s1:1", {
      self: "s1:1",
      servers: ["s1:1", ...addresses].map((address) => ({ address, isMissing, isCrowded: false })),
    });
  learn(["s2:1"]);
  return { clock, s2, known, verifier, learn };
}

test("ServerVerifier tries an address once, after a delay that grows with the fabric", async () => {
  const { clock, s2, known } = verifying(1000);
  s2.isUp = true;
  await clock.advance(1000 * learningLimits.verifyPerNodeMs - 1);
  expect(s2.attempts).toBe(0);
  await clock.advance(10 * learningLimits.verifyMaxMs);
  expect([s2.attempts, known.all()]).toEqual([1, ["s1:1", "s2:1"]]);
});

test("ServerVerifier reports an address after three misses, retries rarely, and at once when the agent has no server", async () => {
  const { clock, s2, known, verifier } = verifying(0);
  await clock.advance(2999);
  expect(verifier.unreached).toEqual([]);
  await clock.advance(1);
  expect(verifier.unreached).toMatchObject([{ address: "s2:1", reason: "it does not answer" }]);
  await clock.advance(10 * learningLimits.verifyMaxMs);
  expect(s2.attempts).toBeLessThan(20);
  s2.isUp = true;
  verifier.hurry();
  await clock.advance(0);
  expect([verifier.unreached, known.all()]).toEqual([[], ["s1:1", "s2:1"]]);
});

test("ServerVerifier reports no missing server, and tries it as soon as it returns", async () => {
  const { clock, s2, known, verifier, learn } = verifying(0);
  learn(["s2:1"], true);
  await clock.advance(100_000);
  expect(verifier.unreached).toEqual([]);
  s2.isUp = true;
  learn(["s2:1"]);
  await clock.advance(0);
  expect(known.all()).toEqual(["s1:1", "s2:1"]);
});

test("ServerVerifier stops for a forgotten server", async () => {
  const { clock, s2, learn } = verifying(0);
  await clock.advance(0);
  learn([]);
  await clock.advance(learningLimits.verifyMaxMs);
  expect(s2.attempts).toBe(1);
});
