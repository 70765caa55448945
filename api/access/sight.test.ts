/** Tokens with different rules share an answer only where each would get that answer alone. */
import * as fc from "fast-check";
import { expect, test, vi } from "vitest";
import { allRights, anonymousTokenId } from "../../registry/index.ts";
import { tenantFabric } from "../../test/fixtures/tenant-fabric.ts";
import { SharedAnswers } from "../blocking/shared-answers.ts";
import { type ByteStream, isByteStream } from "../http/request.ts";
import { Sight } from "./sight.ts";

async function filledFabric() {
  const fabric = await tenantFabric();
  const { ask, root, physics, genomics } = fabric;
  const register = (token: string, Node: string, Service: string, Address?: string) =>
    ask(token, "PUT", "/v1/catalog/register", {
      Node,
      Address: "192.0.2.1",
      Service: { Service, Address },
      Check: { CheckID: Service, Name: "up", ServiceID: Service },
    });
  for (const node of ["n1", "n2"]) for (const name of ["web", "db"]) await register(root, node, name);
  await register(root, "n1", "physics-web", "10.60.0.5");
  await register(root, "n1", "genomics-web", "10.61.0.5");
  for (const key of ["a/1", "a/2", "b/1", "physics/1", "genomics/1"])
    await ask(root, "PUT", `/v1/kv/${key}`, "v");
  for (const [token, prefix] of [
    [root, ""],
    [physics, "physics-"],
    [genomics, "genomics-"],
  ] as const) {
    await ask(token, "PUT", "/v1/session/create", { Node: "n1", NodeChecks: [] });
    await ask(token, "PUT", `/v1/event/fire/${prefix}web`);
    await ask(token, "POST", "/v1/query", { Name: `${prefix}web`, Service: { Service: `${prefix}web` } });
  }
  let policies = 0;
  const policyOf = (Rules: string) => ask(root, "PUT", "/v1/acl/policy", { Name: `p${policies++}`, Rules });
  return { ...fabric, policyOf };
}

test("a right that is checked after the build fails the request", () => {
  const sight = new Sight(allRights);
  sight.close();
  expect(() => sight.allows("key", "a", "read")).toThrow("Permission denied");
});

const targets = [
  ...[
    "service/web",
    "service/physics-web",
    "checks/web",
    "node/n1",
    "state/any",
    "state/any?filter=Name==up",
  ].map((path) => `health/${path}`),
  ...[
    "services",
    "services?filter=ServicePort==0",
    "service/web",
    "nodes",
    "node/n1",
    "node-services/n2",
  ].map((path) => `catalog/${path}`),
  ...["?recurse", "?keys&separator=/", "a/?keys", "a/1?index=1", "physics/1?index=1"].map(
    (path) => `kv/${path}`,
  ),
  ...["checks", "kv/a/1?index=1", "history/a/1?index=1"].map((path) => `heddle/${path}`),
  ...["kv/", "services", "nodes", "checks", "kv/?since=SINCE"].map((path) => `heddle/watch/${path}`),
  "session/list",
  "session/node/n1",
  "event/list",
  "query",
  "coordinate/nodes",
  "operator/usage",
];

/** Every token may read the key `last`, so each stream has events after its first part. */
async function eventsSoFar(stream: ByteStream): Promise<string> {
  let text = "";
  for await (const part of stream) {
    text += Buffer.from(part).toString();
    if (/^event: synced|"key":"last"/m.test(text)) break;
  }
  return text;
}

const namesOf = {
  key: ["", "a/", "a/1", "physics/"],
  service: ["", "web", "physics-"],
  node: ["", "n1"],
  session: ["", "n1"],
  event: ["", "web"],
  query: ["", "web"],
};
const rule = fc.oneof(
  fc.constant('operator = "read"'),
  ...Object.entries(namesOf).map(([resource, names]) =>
    fc
      .tuple(fc.constantFrom("", "_prefix"), fc.constantFrom(...names), fc.constantFrom("read", "deny"))
      .map(([match, name, access]) => `${resource}${match} "${name}" { policy = "${access}" }`),
  ),
);
const readsAll = Object.keys(namesOf)
  .map((resource) => `${resource}_prefix "" { policy = "read" }`)
  .join("\n");
const holder = fc.record({
  owner: fc.constantFrom("operator", "operator", "operator", "physics", "genomics", "anonymous"),
  isWide: fc.constantFrom(true, true, false),
  rules: fc.uniqueArray(rule, { minLength: 1, maxLength: 3, selector: (text) => text.split("{")[0] }),
});

test("every token gets the answer that it would get alone, whoever asked before", async () => {
  const { ask, handle, root, registry, policyOf } = await filledFabric();
  const since = String(registry.index);
  const writes = ["a/1", "b/1", "physics/1", "genomics/1", "last"].map((Key) => ({
    KV: { Verb: "set", Key, Value: "dw==" },
  }));
  await ask(root, "PUT", "/v1/txn", writes);
  const wide = await policyOf(readsAll);
  const answerOf = async (token: string, target: string) => {
    const request = {
      method: "GET",
      target: `/v1/${target.replace("SINCE", since)}`,
      body: new Uint8Array(0),
    };
    const { status, headers, body } = await handle({ ...request, headers: { "x-consul-token": token } });
    return {
      status,
      headers,
      text: isByteStream(body) ? await eventsSoFar(body) : Buffer.from(body).toString(),
    };
  };
  const compared = vi.spyOn(Sight.prototype, "isSameFor");
  await fc.assert(
    fc.asyncProperty(fc.array(holder, { minLength: 6, maxLength: 6 }), async (holders) => {
      const tokens = [root];
      for (const { owner, isWide, rules } of holders) {
        const policy = await policyOf("");
        const Policies = [policy, ...(isWide ? [wide] : [])];
        const isTenant = owner !== "operator" && owner !== "anonymous";
        const TemplatedPolicies = isTenant
          ? [{ TemplateName: "builtin/tenant", TemplateVariables: { Name: owner } }]
          : [];
        const path = owner === "anonymous" ? `/v1/acl/token/${anonymousTokenId}` : "/v1/acl/token";
        const { SecretID } = await ask(root, "PUT", path, { Policies, TemplatedPolicies });
        // A tenant's new token is refused with rules that it cannot get, but its policy can be changed later.
        const Rules = [...rules, 'key "last" { policy = "read" }'].join("\n");
        await ask(root, "PUT", `/v1/acl/policy/${policy.ID}`, { Name: policy.Name, Rules });
        tokens.push(owner === "anonymous" ? "" : SecretID);
      }
      const byAll = (target: string) => Promise.all(tokens.map((token) => answerOf(token, target)));
      for (const target of targets) {
        const shared = await byAll(target);
        const find = vi.spyOn(SharedAnswers.prototype, "find").mockReturnValue(undefined);
        const alone = await byAll(target).finally(() => find.mockRestore());
        expect(shared, target).toEqual(alone);
      }
    }),
    { numRuns: 12 },
  );
  expect(new Set(compared.mock.results.map(({ value }) => value))).toEqual(new Set([true, false]));
  compared.mockRestore();
}, 120_000);
