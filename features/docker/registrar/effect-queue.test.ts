import { expect, test } from "vitest";
import { EffectQueue } from "./effect-queue.ts";
import type { Registration } from "./plan.ts";
import type { ServiceRegistry } from "./ports.ts";

function start(fails: (id: string) => boolean = () => false, services: readonly object[] = []) {
  const done: string[] = [];
  const refused: string[] = [];
  const logged: string[] = [];
  const registry = {
    services: () => services,
    deregisterService: async (id: string) => void done.push(`deregister ${id}`),
    registerService: async ({ name }: { readonly name: string }) => {
      await Promise.resolve();
      if (fails(name)) throw new Error("full");
      done.push(`register ${name}`);
    },
    setCheck: async (id: string, status: string) => void done.push(`${id} ${status}`),
  } as unknown as ServiceRegistry;
  const queue = new EffectQueue(
    registry,
    (_level, message) => void logged.push(message),
    ({ serviceId }, why) => void refused.push(`${serviceId}: ${why.summary}`),
  );
  const register = (serviceId: string, name = serviceId) => {
    const registration = { serviceId, kind: "service", definition: { name } } as unknown as Registration;
    queue.push({ kind: "register", registration });
  };
  const status = (checkId: string, value: "passing" | "critical") =>
    queue.push({ kind: "status", checkId, status: value, output: "" });
  return { queue, done, refused, logged, register, status };
}

test("effects are performed in order, and a newer one replaces a queued one", async () => {
  const { queue, done, register, status } = start();
  register("web", "old");
  status("web-check", "critical");
  register("db");
  register("web", "new");
  status("web-check", "passing");
  await queue.idle();
  expect(done).toEqual(["register db", "register new", "web-check passing"]);
  register("web", "later");
  await queue.idle();
  expect(done.at(-1)).toBe("register later");
});

test("a refused registration is reported, and the next effect is performed", async () => {
  const { queue, done, refused, register } = start((name) => name === "web");
  register("web");
  register("db");
  await queue.idle();
  expect([refused, done]).toEqual([["web: full"], ["register db"]]);
});

test("a refused change withdraws the previous registration", async () => {
  const meta = { "heddle-source": "docker:e", "heddle-container": "c0ffee" };
  const { queue, done, refused, register } = start(() => true, [{ id: "web", meta }]);
  register("web");
  await queue.idle();
  expect([refused, done]).toEqual([["web: full"], ["deregister web"]]);
});

test("a refused check is reported, and its service stays registered", async () => {
  const reported: unknown[] = [];
  const registry = {
    services: () => [],
    registerService: async (_, { onFlawedCheck }) => onFlawedCheck?.(new Error("bad method")),
  } as Pick<ServiceRegistry, "services" | "registerService"> as ServiceRegistry;
  const queue = new EffectQueue(
    registry,
    () => undefined,
    (_, why, isKept) => reported.push([why.summary, isKept]),
  );
  const registration = { serviceId: "web", definition: { name: "web" } } as unknown as Registration;
  queue.push({ kind: "register", registration });
  await queue.idle();
  expect(reported).toEqual([["bad method", true]]);
});

test("a name that DNS cannot express is registered with a warning", async () => {
  const { queue, done, logged, register } = start();
  register("web");
  register("my.db");
  await queue.idle();
  expect(done).toHaveLength(2);
  expect(logged).toEqual([expect.stringContaining('"my.db" has no DNS name')]);
});
