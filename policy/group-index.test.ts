import * as fc from "fast-check";
import { expect, test } from "vitest";
import { GroupIndex, peerGroupsOf, policyOf, policyShape } from "./index.ts";
import { selectsPeer } from "./peer-group.ts";

const admitting = (app: string, port: number, namespace = "shop") =>
  policyOf(
    policyShape.parse({
      apiVersion: "networking.k8s.io/v1",
      kind: "NetworkPolicy",
      metadata: { name: "p", namespace },
      spec: {
        podSelector: {},
        ingress: [{ from: [{ podSelector: { matchLabels: { app } } }], ports: [{ port }] }],
      },
    }),
  );

test("GroupIndex.of() keeps the index after an edit that changes no selector", () => {
  const index = GroupIndex.of([admitting("web", 80)]);
  expect(GroupIndex.of([admitting("web", 81)])).toBe(index);
  expect(GroupIndex.of([admitting("db", 81)])).not.toBe(index);
});

test("after any edits, the index finds the groups that select an endpoint", async () => {
  const policy = fc.tuple(
    fc.constantFrom("web", "db"),
    fc.constantFrom(80, 81),
    fc.constantFrom("shop", "lab"),
  );
  const endpoint = { network: "shop", labels: { app: "web" } };
  await fc.assert(
    fc.property(fc.array(policy, { maxLength: 2 }), (written) => {
      const policies = written.map((each) => admitting(...each));
      const selecting = policies
        .flatMap(peerGroupsOf)
        .filter(({ network = "", peer }) => selectsPeer(network, peer, endpoint));
      expect(new Set(GroupIndex.of(policies).groupsOf(endpoint))).toEqual(
        new Set(selecting.map(({ id }) => id)),
      );
    }),
    { seed: 97, numRuns: 300 },
  );
});
