import { expect, onTestFinished, test } from "vitest";
import { ManualClock } from "../../test/fakes/manual-clock.ts";
import { worded } from "../../test/fixtures/worded.ts";
import { CertificateKeeper, invalidCertificates, isValidAt } from "./certificate-keeper.ts";

const hourMs = 3600_000;
const dayMs = 24 * hourMs;

function kept() {
  const clock = new ManualClock();
  const issuer = { isUp: true, aheadMs: 0, calls: 0 };
  const issue = () => {
    const nowMs = clock.wallMs() + issuer.aheadMs;
    return { fromMs: nowMs - 300_000, toMs: nowMs + dayMs };
  };
  let life = issue();
  const keeper = new CertificateKeeper({
    title: "the certificate",
    clock,
    renewAfter: 1 / 2,
    life: () => life,
    renew: async () => {
      issuer.calls++;
      if (!issuer.isUp) throw new Error("no server");
      life = issue();
    },
  });
  onTestFinished(() => keeper.close());
  return { clock, issuer, keeper, isValid: () => isValidAt(life, clock.wallMs()) };
}

test("a certificate is renewed once, after its fraction of the lifetime", async () => {
  const { clock, issuer } = kept();
  clock.jumpWall(11 * hourMs);
  await clock.advance(60_000);
  expect(issuer.calls).toBe(0);
  clock.jumpWall(hourMs);
  await clock.advance(60_000);
  expect(issuer.calls).toBe(1);
});

test.each([
  [-2 * hourMs, "is not valid yet"],
  [1095 * dayMs, "has expired"],
])("after a jump of %d ms, the status says that it %s until it is replaced", async (jumpMs, state) => {
  const { clock, issuer, isValid } = kept();
  issuer.isUp = false;
  clock.jumpWall(jumpMs);
  await clock.advance(600_000);
  expect(invalidCertificates(clock).map(worded)).toMatchObject([
    { code: "certificate-invalid", summary: expect.stringContaining(`the certificate ${state}`) },
  ]);
  expect(invalidCertificates(new ManualClock())).toEqual([]);
  issuer.isUp = true;
  await clock.advance(10_000);
  expect([isValid(), invalidCertificates(clock)]).toEqual([true, []]);
});

test("it stays valid through ten years in steps of eleven hours", async () => {
  const { clock, isValid } = kept();
  for (let hours = 0; hours < 3650 * 24; hours += 11) {
    clock.jumpWall(11 * hourMs);
    if (!isValid()) expect.fail(`the certificate has expired at hour ${hours}`);
    await clock.advance(5000);
  }
  expect(isValid()).toBe(true);
});

test("an issuer with a wrong clock is asked every ten seconds, and once more after the clocks agree", async () => {
  const { clock, issuer, keeper } = kept();
  issuer.aheadMs = 2 * hourMs;
  await keeper.renew();
  await clock.advance(600_000);
  expect(issuer.calls).toBeLessThan(70);
  const before = issuer.calls;
  clock.jumpWall(2 * hourMs);
  issuer.aheadMs = 0;
  await clock.advance(600_000);
  expect(issuer.calls).toBe(before + 1);
});

test("renew() is retried until it succeeds, although the certificate is young", async () => {
  const { clock, issuer, keeper } = kept();
  issuer.isUp = false;
  await keeper.renew();
  issuer.isUp = true;
  await clock.advance(60_000);
  expect(issuer.calls).toBe(2);
});

test("a closed keeper neither renews nor reports", async () => {
  const { clock, issuer, keeper } = kept();
  await keeper.close();
  clock.jumpWall(2 * dayMs);
  await clock.advance(60_000);
  expect([issuer.calls, invalidCertificates(clock)]).toEqual([0, []]);
});
