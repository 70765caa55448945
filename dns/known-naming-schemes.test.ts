/** Every naming scheme, Consul's included, meets the same contract. */
import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { MemoryCatalog } from "../test/fakes/memory-catalog.ts";
import { testResolver } from "../test/fixtures/resolver.ts";
import { knownNamingSchemes } from "./known-naming-schemes.ts";
import type { Resolver } from "./resolver/resolver.ts";
import { typeNumbers } from "./wire/numbers.ts";

const known = Object.entries(knownNamingSchemes);

const namingSchemes = await Promise.all(
  known.map(([, { create, defaultDomain }]) => create(defaultDomain, () => [])),
);

function createResolver(): Resolver {
  return testResolver(new MemoryCatalog(), { namingSchemes });
}

describe.each([["consul", "consul"], ...known.map(([name, { defaultDomain }]) => [name, defaultDomain])])(
  "%s",
  (name = "", domain = "") => {
    const resolver = createResolver();

    test("returns the SOA of its domain", async () => {
      const reply = await resolver.resolve({ name: domain, type: typeNumbers.SOA, class: 1 });
      expect(reply?.answers).toMatchObject([{ name: domain, data: { kind: "SOA" } }]);
    });

    test("is found by its domain, and explains and answers every name below it", async () => {
      const label = fc.constantFrom("web", "node", "service", "ns", "*", "_tcp", "_web", "slave", "dc9", "1");
      await fc.assert(
        fc.property(fc.array(label, { maxLength: 6 }), async (labels) => {
          const whole = [...labels, ...domain.split(".")];
          const scheme = resolver.schemeOf(whole);
          expect(scheme).toMatchObject({ name, domain });
          expect(scheme?.explain(labels)).toMatchObject({ kind: expect.any(String) });
          const reply = await resolver.resolve({ name: whole.join("."), type: typeNumbers.A, class: 1 });
          expect(reply?.authorities).toMatchObject([{ data: { kind: "SOA" } }]);
        }),
      );
    });
  },
);
