import { describe, expect, test } from "vitest";
import { writtenPolicy } from "../test/fakes/random-policies.ts";
import { decideQuery } from "./allows.ts";
import { domainPatternsOf, matchesDomainName } from "./domain-names.ts";
import { policyOf } from "./policy-of.ts";
import { readPolicies } from "./read-policies.ts";

const head = "apiVersion: networking.k8s.io/v1\nkind: NetworkPolicy\nmetadata: {name: web}\nspec:\n";
const read = (spec: string) => readPolicies([{ name: "file", text: head + spec }]).policies.map(policyOf);
const readName = (name: string) =>
  read(`  egress:\n  - to:\n    - domainNames:\n      - ${JSON.stringify(name)}\n`);

test.each([
  ["example.org", "example.org", true],
  ["example.org", "www.example.org", false],
  ["*.example.org", "www.example.org", true],
  ["*.example.org", "a.b.example.org", true],
  ["*.example.org", "example.org", false],
  ["*.example.org", "badexample.org", false],
  ["*.example.org", "www.example.org.test", false],
])("matchesDomainName(%s, %s) is %s", (pattern, name, matches) => {
  expect(matchesDomainName(pattern, name)).toBe(matches);
});

describe("domainNames", () => {
  test.each([
    ["API.Example.ORG.", "api.example.org"],
    [" example.org ", "example.org"],
    ["*.Bücher.example", "*.xn--bcher-kva.example"],
    ["_acme.r3---sn-1.example.org", "_acme.r3---sn-1.example.org"],
    ["1password.example", "1password.example"],
    ["consul.example", "consul.example"],
  ])("reads %j as %s", (written, pattern) => {
    expect(readName(written).flatMap(domainPatternsOf)).toEqual([pattern]);
  });

  test.each([
    ["https://example.org", "not a URL"],
    ["example.org/v1", "not a URL"],
    ["example.org:443", "under ports"],
    ["192.0.2.1", "with ipBlock"],
    ["192.0.2.0/24", "with ipBlock"],
    ["2001:db8::1", "with ipBlock"],
    ["*", "needs a domain"],
    ["api.*.org", "whole first label"],
    ["*example.org", "whole first label"],
    ["**.example.org", "whole first label"],
    [".example.org", "whole first label"],
    ["a.example, b.example", "an entry for each"],
    ["db.service.consul", "name of the fabric"],
    ["*.shop.Heddle.", "name of the fabric"],
    ["db", "full name"],
    ["*.org", "full name"],
    ...[
      "",
      "a..example",
      "-a.example",
      "10.1",
      "%61.example",
      "a.example?b",
      "me@example.org",
      "$HOST.example",
    ].map((name) => [name, "expected a DNS name"]),
    [`${"a".repeat(64)}.example`, "expected a DNS name"],
    [`${"a.".repeat(127)}example`, "expected a DNS name"],
  ])("refuses %j with its line", (written, advice) => {
    expect(() => readName(written)).toThrow(new RegExp(`line 8: .*${advice}`));
  });

  test.each([
    ["ingress: [{from: [{domainNames: [example.org]}]}]", "only egress rules have names"],
    ["egress: [{to: [{domainNames: []}]}]", "at least one name"],
    ["egress: [{to: [{domainNames: }]}]", "expected podSelector"],
    ["egress: [{to: [{domainNames: example.org}]}]", "expected a list"],
    ["egress: [{to: [{domainNames: [example.org], podSelector: {}}]}]", "write two entries"],
    ["egress: [{to: [{domainNames: [*.example.org]}]}]", "quotes"],
  ])("refuses %s", (rule, advice) => {
    expect(() => read(`  ${rule}\n`)).toThrow(advice);
  });
});

describe("decideQuery()", () => {
  const limit = { "heddle.io/dns": "allowed-names" };
  const audit = { "heddle.io/mode": "audit" };
  const allowing = (name: string, annotations = {}) =>
    writtenPolicy("shop", name, { egress: [{ to: [{ domainNames: [name] }] }] }, annotations);

  test.each([
    ["no policy limits queries", [allowing("a.example")], "allowed"],
    ["the limiting policy lacks the name", [allowing("a.example", limit)], "refused"],
    ["another policy has it", [allowing("a.example", limit), allowing("b.example")], "allowed"],
    [
      "only a policy in audit mode has it",
      [allowing("a.example", limit), allowing("b.example", audit)],
      "refused",
    ],
    ["the limit is in audit mode", [allowing("a.example", { ...limit, ...audit })], "audited"],
    ["the limit selects other containers", [{ ...allowing("a.example", limit), network: "lab" }], "allowed"],
  ])("if %s", (_, policies, kind) => {
    expect(decideQuery(policies, { network: "shop" }, "b.example").kind).toBe(kind);
  });
});
