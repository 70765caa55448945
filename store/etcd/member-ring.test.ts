import { expect, test } from "vitest";
import { RoundTrip } from "../../base/clock/index.ts";
import { ManualClock } from "../../test/fakes/manual-clock.ts";
import { etcdLimits } from "./limits.ts";
import type { Member } from "./member.ts";
import { MemberRing } from "./member-ring.ts";

function ringOfThree(roundTrip?: RoundTrip) {
  const clock = new ManualClock();
  const frozen = new Set<Member>();
  const ring = new MemberRing({
    clock,
    limits: etcdLimits,
    roundTrip,
    connect: (address) => ({ address, admitted: true, penaltyUntilMs: 0 }) as Member,
    checkFirst: async (member) => {
      if (frozen.has(member)) throw new Error("no reply");
      member.admitted = true;
    },
  });
  ring.use(["own", "b", "c"]);
  const call = async () => {
    const [member] = ring.inOrder() as [Member];
    member.admitted = true;
    ring.worked(member);
    await clock.advance(etcdLimits.returnAfterMs);
    return member.address;
  };
  return { ring, own: ring.members[0] as Member, frozen, call };
}

test("calls stay away from the server's own member while it is frozen, and then return to it", async () => {
  const { ring, own, frozen, call } = ringOfThree();
  expect(await call()).toBe("own");
  frozen.add(own);
  ring.failed(own);
  expect([await call(), await call(), await call()]).toEqual(["b", "b", "b"]);
  frozen.clear();
  expect([await call(), await call()]).toEqual(["b", "own"]);
});

test("among distant members, the server's own one is tried first until another has answered in its place", () => {
  const roundTrip = new RoundTrip();
  roundTrip.note(200);
  const { ring, own } = ringOfThree(roundTrip);
  ring.failed(own);
  expect(ring.attempts().slice(0, 2)).toEqual([own, own]);
  ring.worked(ring.members[2] as Member);
  expect(ring.inOrder()[0]?.address).toBe("c");
});

test("after a failure, no member gets a call before it has answered a read again", () => {
  const { ring, own } = ringOfThree();
  ring.failed(own);
  expect(ring.members.map(({ admitted }) => admitted)).toEqual([false, false, false]);
});
