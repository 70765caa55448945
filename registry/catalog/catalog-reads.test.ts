import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { defaultAgentLimits } from "../agent/definition.ts";
import { checksOn, hasInstance, instancesOf, instancesOn, tagsByService } from "./catalog-reads.ts";
import { CatalogState } from "./catalog-state.ts";
import { planNode } from "./plan-node.ts";
import { planCheck, planService } from "./plan-registration.ts";

const indexes = { createIndex: 1, modifyIndex: 1 };

function node(name: string) {
  return {
    ...planNode({ name, id: "", address: "192.0.2.1", datacenter: "dc1", meta: {}, taggedAddresses: {} }),
    ...indexes,
  };
}

function service(on: string, id: string, name = id, tags: string[] = []) {
  return { ...planService(on, { id, name, tags }, defaultAgentLimits).service, ...indexes };
}

function check(on: string, id: string, serviceId: string) {
  return {
    ...planCheck(on, { id, probe: { kind: "none" } }, undefined, defaultAgentLimits).record,
    serviceId,
    ...indexes,
  };
}

describe("reads of the catalog", () => {
  test("visit only the entries that they return", () => {
    const visited = new Set<string>();
    const watched = <Entry extends { id: string }>(entry: Entry) =>
      new Proxy(entry, {
        get: (target, field) => {
          visited.add(target.id);
          return Reflect.get(target, field);
        },
      });
    const state = new CatalogState(() => undefined);
    state.putNode(node("n"));
    for (let at = 0; at < 100; at++) {
      state.putService(watched(service("n", `s${at}`)));
      state.putCheck(watched(check("n", `c${at}`, `s${at}`)));
    }
    visited.clear();
    expect(tagsByService(state).size).toBe(100);
    expect(instancesOf(state, "s7")).toMatchObject([{ checks: [{ id: "c7" }] }]);
    expect(instancesOn(state, "n", new Set(["s7"])).size).toBe(1);
    expect(checksOn(state, "n", "s7")).toHaveLength(1);
    expect([...visited].sort()).toEqual(["c7", "s7"]);
  });

  test("equal a scan of all entries after changes in any order", async () => {
    const name = fc.constantFrom("a", "b");
    const change = fc.tuple(fc.nat(6), fc.constantFrom("n", "N", "m"), name, name, fc.subarray(["x", "y"]));
    const property = fc.property(fc.array(change, { minLength: 30, maxLength: 60 }), (changes) => {
      const state = new CatalogState(() => undefined);
      for (const [kind, on, id, other, tags] of changes) {
        const apply = [
          () => state.putNode(node(on)),
          () => state.deleteNode(on),
          () => state.putService(service(on, id, other, tags)),
          () => state.deleteService(on, id),
          () => state.putCheck(check(on, id, other)),
          () => state.putCheck(check(on, id, "")),
          () => state.deleteCheck(on, id),
        ];
        apply[kind]?.();
      }
      for (const each of ["a", "b"]) {
        const found = instancesOf(state, each);
        const isTagged = ({ tags }: { readonly tags: readonly string[] }) => tags.length > 0;
        expect(hasInstance(state, each, isTagged)).toBe(found.some(({ service }) => isTagged(service)));
        const tags = [...new Set(found.flatMap((instance) => instance.service.tags))].sort();
        expect(tagsByService(state).get(each)).toEqual(found.length === 0 ? undefined : tags);
        for (const { service: one, checks } of found) {
          const all = checksOn(state, one.node);
          expect(checks).toEqual(
            ["", one.id].flatMap((id) => all.filter(({ serviceId }) => serviceId === id)),
          );
        }
      }
    });
    await fc.assert(property);
  });
});
