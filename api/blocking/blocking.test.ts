/** Blocking queries whose index comes from another store. */
import { expect, test, vi } from "vitest";
import { ManualClock } from "../../test/fakes/manual-clock.ts";
import { agentSelf, startApi, until } from "../../test/fixtures/api.ts";
import { createApi } from "../create-api.ts";
import { fanoutLimits } from "./limits.ts";

async function server() {
  const clock = new ManualClock();
  const { registry, writer, client } = await startApi({ clock });
  await client.kvPut("color", "red");
  await client.kvPut("other", "1");
  const authorities = {
    revision: async () => 1,
    onChange: () => () => undefined,
    authorities: async () => ({ fabric: "f", authorities: [] }),
  };
  const handle = createApi({ self: agentSelf, clock, server: { registry, writer, authorities } });
  /** Returns the index of the answer; undefined if the query still waits after twice the limit. */
  return async (path: string, ahead: number) => {
    const answered = vi.fn();
    const ending = new AbortController();
    const target = `${path}?wait=5m&index=${registry.index + ahead}`;
    handle({ method: "GET", target, headers: {}, body: new Uint8Array(0), signal: ending.signal }).then(
      ({ headers }) => answered(Number(headers["X-Consul-Index"])),
      () => undefined,
    );
    await clock.advance(fanoutLimits.foreignIndexWaitMs / 2);
    expect(answered).not.toHaveBeenCalled();
    await clock.advance(2 * fanoutLimits.foreignIndexWaitMs);
    if (ahead > 0) await until(() => answered.mock.calls.length > 0);
    ending.abort();
    return answered.mock.calls[0]?.[0];
  };
}

const paths = ["/v1/kv/color", "/v1/health/service/web", "/v1/heddle/kv/color", "/v1/connect/ca/roots"];

test.each(paths)(
  "%s with an index that is ahead of the store returns soon, with a lower one",
  async (path) => {
    expect(await (await server())(path, 500)).toBeLessThan(500);
  },
);

test.each(paths)("%s with an index that the store has reached keeps waiting", async (path) => {
  expect(await (await server())(path, 0)).toBeUndefined();
});
