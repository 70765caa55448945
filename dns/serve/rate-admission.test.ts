/** Rate limits of replies, by client and kind. */
import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { parseCidr, parseIp } from "../../base/addr/index.ts";
import { ManualClock } from "../../test/fakes/manual-clock.ts";
import { clientView } from "./edns-options.ts";
import { exemptRanges, RateAdmission } from "./rate-admission.ts";
import type { RateLimitOptions } from "./rate-limit.ts";

const options: RateLimitOptions = {
  perSecond: 10,
  slip: 2,
  entriesMax: 1024,
  prefix4Bits: 24,
  prefix6Bits: 56,
};
const at = (ip: string) => clientView({ ip: parseIp(ip) }, 0);

function admission(more: Partial<RateLimitOptions> = {}, cidrs = ["10.9.0.0/16"]) {
  const clock = new ManualClock();
  const made = new RateAdmission(
    { ...options, ...more },
    7,
    clock,
    exemptRanges(() => cidrs.map(parseCidr), clock),
  );
  const verdicts = (ip: string, count: number, kind = 99, known = false) =>
    Array.from({ length: count }, () => made.judge(at(ip), kind, known));
  return { clock, made, verdicts };
}

describe("the rate limit", () => {
  test("allows a burst, then a fixed number of replies per second; every second reply above it requests TCP", async () => {
    const { clock, made, verdicts } = admission();
    expect(verdicts("192.0.2.1", 10)).toEqual(new Array(10).fill("send"));
    expect(verdicts("192.0.2.1", 4)).toEqual(["drop", "slip", "drop", "slip"]);
    expect([made.dropped, made.slipped]).toEqual([2, 2]);
    await clock.advance(100);
    expect(verdicts("192.0.2.1", 2)).toEqual(["send", "drop"]);
    await clock.advance(60_000);
    expect(verdicts("192.0.2.1", 11).filter((each) => each === "send")).toHaveLength(10);
  });

  test.each([
    ["192.0.2.1", "192.0.2.254", true],
    ["192.0.2.1", "192.0.3.1", false],
    ["2001:db8:0:1::1", "2001:db8:0:ff::2", true],
    ["2001:db8:0:1::1", "2001:db8:0:100::1", false],
  ])("for %s is shared with %s: %s", (one, other, together) => {
    const { verdicts } = admission();
    verdicts(one, 10);
    expect(verdicts(other, 1)[0] === "drop").toBe(together);
  });

  test("counts each kind separately", () => {
    const { verdicts } = admission();
    verdicts("192.0.2.1", 20, 1);
    expect(verdicts("192.0.2.1", 1, 2)).toEqual(["send"]);
  });

  test.each([
    ["loopback", "127.0.0.1", false],
    ["IPv6 loopback", "::1", false],
    ["an exempt network", "10.9.3.4", false],
    ["whoever showed our cookie", "192.0.2.1", true],
  ])("does not apply to %s", (_who, ip, known) => {
    expect(new Set(admission().verdicts(ip, 1000, 99, known))).toEqual(new Set(["send"]));
  });

  test.each([
    [0, ["drop"]],
    [1, ["slip"]],
  ])("with slip %i results in %j", (slip, expected) => {
    expect([...new Set(admission({ slip }).verdicts("192.0.2.1", 50).slice(10))]).toEqual(expected);
  });

  test("is disabled by 0", () => {
    expect(new Set(admission({ perSecond: 0 }).verdicts("192.0.2.1", 500))).toEqual(new Set(["send"]));
  });

  test("still limits a flooded network while forged addresses fill the table", async () => {
    await fc.assert(
      fc.property(fc.array(fc.nat(0xffffff), { minLength: 100, maxLength: 100 }), (clients) => {
        const { verdicts } = admission({ entriesMax: 64 });
        verdicts("192.0.2.1", 30);
        let sent = 0;
        for (const each of clients) {
          verdicts(`${(each >> 16) % 200}.${(each >> 8) & 255}.${each & 255}.1`, 1);
          sent += verdicts("192.0.2.1", 1).filter((verdict) => verdict === "send").length;
        }
        expect(sent).toBeLessThanOrEqual(10);
      }),
      { numRuns: 50 },
    );
  });
});
