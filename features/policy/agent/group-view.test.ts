import { expect, test } from "vitest";
import { Listeners } from "../../../base/listeners/index.ts";
import { groupProgressKey, type ViewHandle } from "../../../control/index.ts";
import { ManualClock } from "../../../test/fakes/manual-clock.ts";
import { GroupView } from "./group-view.ts";
import { policyChangeLimits } from "./limits.ts";

const { formerSelectorMs } = policyChangeLimits;

function open() {
  const clock = new ManualClock();
  const listeners = new Listeners();
  const confirmed = Promise.withResolvers<void>();
  const handle = {
    items: new Map<string, unknown>(),
    confirmed: false,
    onChange: (listener: () => void) => listeners.add(listener),
    whenConfirmed: () => confirmed.promise,
  };
  const client = { subscribe: () => handle as unknown as ViewHandle };
  const view = new GroupView("0123", { client, clock, onChange: () => undefined });
  const send = async (members: readonly string[], progress?: object) => {
    handle.items.clear();
    for (const member of members) handle.items.set(member, member);
    if (progress) handle.items.set(groupProgressKey, { awaited: [], stopped: [], earlier: [], ...progress });
    handle.confirmed = true;
    confirmed.resolve();
    listeners.notify();
    await clock.advance(0);
  };
  return { clock, view, send, members: () => [...view.items].filter((item) => typeof item === "string") };
}

test("a group is complete when no node is awaited, and stays so", async () => {
  const { clock, view, send } = open();
  await send([]);
  await clock.advance(formerSelectorMs);
  expect(view.isComplete).toBe(false);
  await send([], { awaited: ["n2"] });
  expect(view.isComplete).toBe(false);
  await send(["a"], { stopped: ["n3"] });
  await send(["a"], { awaited: ["n3"] });
  expect(view.isComplete).toBe(true);
});

test("members leave at once while a policy names the group, and late after the last one has gone", async () => {
  const { clock, send, members } = open();
  await send(["a", "b"], {});
  await send(["a"], {});
  await send(["c"]);
  expect(members()).toEqual(["c", "a"]);
  await clock.advance(formerSelectorMs);
  expect(members()).toEqual(["c"]);
});
