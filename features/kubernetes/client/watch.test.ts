import { expect, onTestFinished, test } from "vitest";
import { ManualClock } from "../../../test/fakes/manual-clock.ts";
import { kubernetesLimits as limits } from "./limits.ts";
import { refusal } from "./transport.ts";
import { ListWatch } from "./watch.ts";

/** A watch of an idle collection. While it hangs, the server answers nothing, and keeps its connections. */
function idleWatch() {
  const clock = new ManualClock();
  const server = { isHanging: false, versions: 0, watches: 0 };
  const fail = async (afterMs: number): Promise<never> => {
    await clock.sleep(afterMs);
    throw refusal("watch pods", 504, undefined);
  };
  const watch = new ListWatch(
    { path: "/api/v1/pods", read: () => true },
    {
      clock,
      limits,
      onFailure() {},
      onStop() {},
      collection: {
        list: async () => (server.isHanging ? fail(limits.apiRequestMs) : "1"),
        version: async () => (server.isHanging ? fail(limits.apiRequestMs) : `${++server.versions}`),
        async events({ seconds, onOpen }) {
          server.watches++;
          onOpen();
          await clock.sleep(seconds * 1000);
          if (server.isHanging) await fail(limits.watchGraceMs);
        },
      },
    },
  );
  onTestFinished(() => watch.stop());
  /** Returns the problem at each of the next seconds. */
  const problems = async (seconds: number) => {
    const seen: (string | undefined)[] = [];
    while (seen.length < seconds) {
      await clock.advance(1000);
      seen.push(watch.state().problem);
    }
    return seen;
  };
  return { server, problems };
}

test("an idle watch has no problem, and reads the version of etcd after every third request", async () => {
  const { server, problems } = idleWatch();
  expect(new Set(await problems(300))).toEqual(new Set([undefined]));
  expect(server.versions).toBe(Math.floor((server.watches - 1) / 3));
});

test("a watch that hangs on a live connection is reported after 20 s, and until the server responds", async () => {
  const { server, problems } = idleWatch();
  await problems(1);
  server.isHanging = true;
  const reported = (await problems(90)).slice(20);
  expect(reported[0]).toMatch(/^not updated for 2\d s: watch pods/);
  expect(reported).not.toContain(undefined);
  server.isHanging = false;
  expect((await problems(40)).at(-1)).toBeUndefined();
});
