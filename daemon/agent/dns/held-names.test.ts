import { expect, test } from "vitest";
import { heldNameLimits } from "../../../registry/index.ts";
import { ManualClock } from "../../../test/fakes/manual-clock.ts";
import { HeldNames } from "./held-names.ts";

const physics = { name: "physics", createdAtMs: 7, quotas: {} };

function open(view: object, connected = true) {
  const clock = new ManualClock();
  const subscribed: string[] = [];
  const never = () => new Promise(() => undefined);
  const handle = { items: new Map([["physics-db", {}]]), onChange() {}, forget() {} };
  const opener = {
    state: { connected },
    subscribe(name: string) {
      subscribed.push(name);
      return { view: name, whenReady: never, whenConfirmed: never, ...handle, ...view };
    },
  };
  const names = new HeldNames(opener as never, clock, { announce() {} }, { onChange: () => () => undefined });
  return { names, clock, subscribed };
}

test("a node without a server answers from its copy of this very tenant's names", () => {
  const { names, subscribed } = open({ ready: true }, false);
  expect([names.has(physics, "physics-db"), names.has(physics, "physics-web")]).toEqual([true, false]);
  expect(subscribed).toEqual(["tenant-names/physics/7/"]);
});

test("a node holds a name that only its own clients have seen, for the holding time", async () => {
  const { names, clock } = open({ ready: true }, false);
  names.noteUsed(physics, "physics-web");
  expect([physics, { ...physics, createdAtMs: 8 }].map((each) => names.has(each, "physics-web"))).toEqual([
    true,
    false,
  ]);
  await clock.advance(heldNameLimits.nameHoldMs);
  expect(names.has(physics, "physics-web")).toBe(false);
});

test("a question fails while the names are unknown", async () => {
  const { names, clock } = open({ ready: false }, false);
  const failing = expect(names.has(physics, "physics-db")).rejects.toMatchObject({
    code: "DAEMON_NAME_UNAVAILABLE",
  });
  await clock.advance(2000);
  await failing;
});
