import { expect, onTestFinished, test } from "vitest";
import { containerNameKind, defaultAgentLimits, planService } from "../../../registry/index.ts";
import { MemoryStore } from "../../../store/index.ts";
import { ManualClock } from "../../../test/fakes/manual-clock.ts";
import type { Log } from "../../process/log.ts";
import { openRegistrations } from "./registrations.ts";

test("an agent removes what clients registered in the place of internal records before its upgrade", async () => {
  const store = new MemoryStore();
  const name = "container:c0ffee000000:10.1.0.5:web";
  const checks = [{ id: "down", probe: { kind: "ttl", ttlMs: 1000 } }] as const;
  const planned = planService(
    "n1",
    { id: name, name: "web.shop.docker", kind: containerNameKind, checks },
    defaultAgentLimits,
  );
  const ordinary = { ...planned.service, id: "web", name: "web", kind: "" };
  const entries = {
    [`services/${encodeURIComponent(name)}`]: planned.service,
    "checks/down": planned.checks[0],
    "services/web": ordinary,
    "services/planted": { ...ordinary, id: "planted", name: "0123456789abcdef.policy-peers" },
  };
  for (const [key, value] of Object.entries(entries))
    await store.txn({
      success: [{ op: "put", key: `registration/${key}`, value: Buffer.from(JSON.stringify(value)) }],
    });
  const logged: object[] = [];
  const keep = (fields: object) => void logged.push(fields);
  const log: Log = { debug: () => undefined, info: keep, warn: keep, error: keep };
  const ask = () => Promise.reject(new Error("no server"));
  const { state, close } = await openRegistrations({
    node: "n1",
    store,
    clock: new ManualClock(),
    enableScripts: false,
    ask,
    log,
  });
  onTestFinished(close);
  expect(state.services().map(({ id }) => id)).toEqual([name, "web"]);
  expect(state.checks()).toEqual([]);
  expect(logged).toMatchObject([{ service: "planted" }, { check: "down" }]);
});
