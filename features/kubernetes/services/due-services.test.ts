import * as fc from "fast-check";
import { expect, test } from "vitest";
import { kubernetesService } from "../../../test/fixtures/kubernetes-service.ts";
import type { KubernetesService } from "../client/objects/service.ts";
import { type CatalogPlan, planCatalog } from "./catalog-entries.ts";
import { DueServices } from "./due-services.ts";

function open() {
  const services = new Map<string, KubernetesService>();
  const due = new DueServices(services);
  const put = (key: string, after?: KubernetesService) => {
    const before = services.get(key);
    if (after) services.set(key, after);
    else services.delete(key);
    due.follow([{ key, before, after }]);
  };
  return { services, due, put };
}

test("a change makes only the Service and its namesakes due", () => {
  const { due, put } = open();
  for (const key of ["c/a-b", "b-c/a", "shop/web"]) put(key, kubernetesService(key));
  due.take();
  put("shop/web", kubernetesService("shop/web", { year: 2021 }));
  expect([...due.take().keys]).toEqual(["shop/web"]);
  put("c/a-b");
  expect([...due.take().keys]).toEqual(["c/a-b", "b-c/a"]);
  expect(due.take().keys.size).toBe(0);
});

test("the plans of the due Services add up to the plan of all", async () => {
  const keys = ["c/a-b", "b-c/a", "c/a", "c/b", "d/a", "d/b"];
  const fields = fc.record({
    sync: fc.constantFrom("true", "true", "false", "yes"),
    year: fc.integer({ min: 2020, max: 2022 }),
    annotations: fc.record(
      { "service-name": fc.constantFrom("a-b-c", " A-c", "b-c", "a-d", "web", "no name") },
      { requiredKeys: [] },
    ),
    spec: fc.constant({ type: "LoadBalancer" }),
  });
  const batch = fc.array(fc.tuple(fc.constantFrom(...keys), fc.option(fields)), { maxLength: 3 });
  const plan = (some: Iterable<KubernetesService>) => planCatalog(some, (namespace) => namespace !== "b-c");
  const partOf = ({ entries, notices }: CatalogPlan, key: string) =>
    [...entries, ...notices].filter(({ service }) => service.key === key);
  await fc.assert(
    fc.property(fc.array(batch, { minLength: 10, maxLength: 20 }), (batches) => {
      const { services, due, put } = open();
      const planned = new Map<string, readonly unknown[]>();
      for (const changes of batches) {
        for (const [key, each] of changes) put(key, each ? kubernetesService(key, each) : undefined);
        const taken = due.take();
        const part = plan(taken.services);
        const whole = plan(services.values());
        for (const key of taken.keys) planned.set(key, partOf(part, key));
        expect(keys.map((key) => planned.get(key) ?? [])).toEqual(keys.map((key) => partOf(whole, key)));
      }
    }),
    { seed: 97 },
  );
});
