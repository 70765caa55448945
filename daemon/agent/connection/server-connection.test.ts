import * as fc from "fast-check";
import { expect, onTestFinished, test, vi } from "vitest";
import { RegistrationSync } from "../../../control/agent/registration-sync.ts";
import { controlClientLimits } from "../../../control/index.ts";
import { AgentState, type CheckRecord } from "../../../registry/index.ts";
import { MemoryStore } from "../../../store/index.ts";
import { ManualClock } from "../../../test/fakes/manual-clock.ts";
import { registrationSource } from "./server-connection.ts";

const checked = (name: string) => ({ name, checks: [{ id: name, probe: { kind: "none" } as const }] });

/** `before` subscribes ahead of the sync. The server's copy has the statuses of the checks, and "" for each service. */
async function open(before: (state: AgentState) => void = () => undefined) {
  const state = await AgentState.open({ store: new MemoryStore(), node: "n1" });
  before(state);
  const clock = new ManualClock();
  const options = { clock, random: () => 0, limits: controlClientLimits };
  const sync = new RegistrationSync({ ...options, source: registrationSource(state), onFailure: vi.fn() });
  onTestFinished(() => sync.close());
  const copy = new Map<string, string>();
  const orphans: string[] = [];
  sync.connected((sequence, body) => {
    if (body.case === "full" || body.case === "delta") {
      const { services, checks, removedServices, removedChecks } = body.value;
      for (const id of removedServices) copy.delete(`service ${id}`);
      for (const id of removedChecks) copy.delete(`check ${id}`);
      for (const json of services) copy.set(`service ${(JSON.parse(json) as { id: string }).id}`, "");
      for (const { id, serviceId, status } of checks.map((json) => JSON.parse(json) as CheckRecord)) {
        if (!copy.has(`service ${serviceId}`)) orphans.push(id);
        copy.set(`check ${id}`, status);
      }
    }
    setImmediate(() =>
      sync.acknowledged({ sequence, revision: 1n, error: "", inSync: false, refused: {} } as never),
    );
  });
  await sync.flush();
  return { state, sync, clock, copy, orphans };
}

test("a change of one service or check reaches the server without a look at the others", async () => {
  const { state, sync, copy } = await open();
  const lists = [vi.spyOn(state, "services"), vi.spyOn(state, "checks")];
  await state.registerService(checked("db"));
  await state.registerService(checked("web"));
  state.setStatus("db", "warning", "");
  await state.deregisterService("web");
  await sync.flush();
  expect(Object.fromEntries(copy)).toEqual({ "service db": "", "check db": "warning" });
  for (const list of lists) expect(list).not.toHaveBeenCalled();
});

test("a check that reports during its registration does not arrive before its service", async () => {
  const { state, sync, copy, orphans } = await open((own) =>
    own.onChange(({ started }) => started.length > 0 && own.setStatus("db", "passing", "")),
  );
  await state.registerService(checked("db"));
  await sync.flush();
  expect([copy.get("check db"), orphans]).toEqual(["passing", []]);
});

test("a record that the server has lost returns, although a check changes all the time", async () => {
  const { state, sync, clock, copy } = await open();
  await state.registerService(checked("db"));
  await state.registerService(checked("web"));
  await sync.flush();
  copy.delete("service db");
  for (let step = 0; step < 7; step++) {
    await clock.advance(controlClientLimits.antiEntropyMs / 6);
    state.setStatus("web", "passing", `answer ${step}`);
    await sync.flush();
  }
  expect(copy.has("service db")).toBe(true);
});

test("after any changes, the server has the agent's records", async () => {
  const step = fc.tuple(
    fc.constantFrom("add", "remove", "warning", "passing", "flush"),
    fc.constantFrom("a", "b", "c"),
  );
  await fc.assert(
    fc.asyncProperty(fc.array(step, { maxLength: 30 }), async (steps) => {
      const { state, sync, copy } = await open();
      for (const [action, name] of steps)
        if (action === "add") await state.registerService(checked(name));
        else if (action === "flush") await sync.flush();
        else if (action !== "remove") state.setStatus(name, action, "");
        else if (state.service(name)) await state.deregisterService(name);
      await sync.flush();
      const services = state.services().map(({ id }) => [`service ${id}`, ""] as const);
      const checks = state.checks().map(({ record }) => [`check ${record.id}`, record.status] as const);
      expect(copy).toEqual(new Map([...services, ...checks]));
    }),
  );
});
