import { expect, onTestFinished, test } from "vitest";
import { failingWork } from "../../base/clock/index.ts";
import { openStore } from "../../store/index.ts";
import { collectDefects } from "../../test/fakes/defects.ts";
import { ManualClock } from "../../test/fakes/manual-clock.ts";
import { kvPrefix } from "../keys.ts";
import { follow } from "./feed.ts";

async function following(load: () => void, apply: () => void) {
  const clock = new ManualClock();
  const store = await openStore("memory", { clock });
  const ending = new AbortController();
  onTestFinished(() => ending.abort());
  const state = { keys: 0, isFollowing: false };
  const target = {
    load(items: readonly unknown[]) {
      load();
      state.keys = items.length;
    },
    apply,
    following: (isFollowing: boolean) => Object.assign(state, { isFollowing }),
  };
  const { revision } = await store.range("");
  void follow({ store, clock, random: () => 0 }, target, revision, ending.signal);
  await store.txn({ success: [{ op: "put", key: `${kvPrefix}a`, value: Buffer.from("1") }] });
  await clock.advance(5000);
  return { clock, state };
}

test("a batch that cannot be applied is reported once, and a load replaces it", async () => {
  const defects = collectDefects();
  const { state } = await following(
    () => undefined,
    () => JSON.parse("{"),
  );
  expect(state).toEqual({ keys: 1, isFollowing: true });
  expect(defects).toMatchObject([{ action: "update the registry from the store" }]);
});

test("a load that keeps failing is failing work until it succeeds", async () => {
  let isBroken = true;
  const fail = () => {
    if (isBroken) throw new Error("broken");
  };
  const { clock, state } = await following(fail, fail);
  expect(state.isFollowing).toBe(false);
  expect(failingWork(clock)).toMatchObject([{ error: { message: "broken" } }]);
  isBroken = false;
  await clock.advance(5000);
  expect([state, failingWork(clock)]).toEqual([{ keys: 1, isFollowing: true }, []]);
});
