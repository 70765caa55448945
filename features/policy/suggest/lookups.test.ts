/** A suggestion keeps all watched work going, or says why it may not. */
import { expect, test } from "vitest";
import type { Flow, FlowEnd, LabelledContainer } from "../../../api/index.ts";
import { decideQuery, policyOf } from "../../../policy/index.ts";
import { contactsOf } from "./contacts.ts";
import { refusedInReplay } from "./replay.ts";
import { suggestPolicies } from "./suggest-policies.ts";

type Lookups = Partial<NonNullable<LabelledContainer["lookups"]>>;

function web(lookups: Lookups = {}, more: Partial<LabelledContainer> = {}): LabelledContainer {
  const place = { node: "h1", network: "shop", name: "web-1", addresses: ["10.1.0.1"] };
  return {
    ...place,
    labels: { app: "web" },
    identity: ["app"],
    lookups: { answered: [], failed: [], ...lookups },
    ...more,
  };
}

function flow(to: Partial<FlowEnd> = {}, port = 443, count = 1): Flow {
  const from = { kind: "container", address: "10.1.0.1", node: "h1", container: "web-1" } as const;
  const end = { kind: "outside", address: "198.51.100.1", ...to } as const;
  return { atMs: 0, node: "h1", verdict: "allowed", protocol: "tcp", port, from, to: end, count };
}

function suggested(containers: readonly LabelledContainer[], flows: readonly Flow[] = []) {
  const { policies, gaps, notes } = suggestPolicies(containers, flows, { labels: {}, names: ["web-1"] });
  const written = policies.map(({ policy }) => policy);
  const mayAsk = (name: string) =>
    decideQuery(written.map(policyOf), { network: "shop", labels: { app: "web" } }, name).kind === "allowed";
  const comments = policies.flatMap((each) => each.comments.map(({ text }) => text)).join("\n");
  return { written, egress: written[0]?.spec.egress, gaps, notes, comments, mayAsk };
}

const named = flow({ names: ["one.example.org"] });

test("names that were only looked up stay allowed, and open no port of the application", () => {
  const answered = ["1.100.51.198.in-addr.arpa", "_db._tcp.example.org", "example.org"];
  const lookups = { answered: [...answered, "one.example.org"], failed: ["flaky.example.org", "db"] };
  const { egress, gaps, mayAsk } = suggested([web(lookups)], [named]);
  expect(egress).toEqual([
    { to: [{ domainNames: ["one.example.org"] }], ports: [{ protocol: "TCP", port: 443 }] },
    { to: [{ domainNames: [...answered, "flaky.example.org"] }], ports: [{ protocol: "UDP", port: 9 }] },
  ]);
  expect([gaps, mayAsk("other.example.org")]).toEqual([[], false]);
});

test("the lookups of a replica that has ended without a flow count too", () => {
  const ended = web(
    { answered: ["example.org"] },
    { name: "web-2", addresses: ["10.1.0.2"], hasEnded: true },
  );
  expect(suggested([web(), ended]).mayAsk("example.org")).toBe(true);
});

const { lookups: _, ...withoutLookups } = web();

test.each([
  [web({ answered: ["intranet"] }), named, "no policy can have intranet"],
  [web(), flow({ names: ["one.example.org", "intranet"] }), "no policy can have intranet"],
  [web({ isFull: true }), named, "too many to keep"],
  [withoutLookups, named, "no node reports"],
  [web({ isOlderThanAgent: true }), flow(), "before the agent started"],
])("queries are not limited unless all names can be listed (%#)", (container, seen, cause) => {
  const { mayAsk, gaps, notes, comments } = suggested([container], [seen]);
  expect([mayAsk("other.example.org"), gaps, notes]).toEqual([true, [], [expect.stringContaining(cause)]]);
  expect(comments).toContain(cause);
});

test("a destination that no name admits is allowed by its address, and its name may be looked up", () => {
  const { egress, gaps } = suggested([web()], [flow({ names: ["gateway.example.org"], isInternal: true })]);
  expect(egress?.[0]?.to).toEqual([
    { ipBlock: { cidr: "198.51.100.1/32" } },
    { domainNames: ["gateway.example.org"] },
  ]);
  expect(gaps).toEqual([]);
});

const toPeer = flow({ kind: "container", address: "10.1.0.2", container: "run" });
const peer = (more: Partial<LabelledContainer>) =>
  web({}, { name: "run", addresses: ["10.1.0.2"], labels: {}, identity: [], ...more });

test.each([
  [[web({ lacksAddresses: true })], flow(), "more addresses than a node keeps"],
  [[web()], flow({ names: ["one.example.org"], hasMoreNames: true }), "more names led to 198.51.100.1"],
  [[web(), peer({ hasEnded: true })], toPeer, "the next run of run gets another address"],
  [
    [web(), peer({ labels: { NOMAD_GROUP_NAME: "main" }, identity: ["NOMAD_GROUP_NAME"] })],
    toPeer,
    "Nomad job of run",
  ],
])("a policy that may not fit the next run is incomplete (%#)", (containers, seen, cause) => {
  expect(suggested(containers, [seen]).gaps).toEqual([expect.stringContaining(cause)]);
});

test("several high ports that were each used once get a comment", () => {
  const seen = (count: number) => [21, 30_112, 31_950, 30_007].map((port) => flow({}, port, count));
  const { comments, notes } = suggested([web()], seen(1));
  expect(comments).toContain("3 ports from 30007 to 31950 were each used once");
  expect(notes).toEqual([expect.stringContaining("may be random")]);
  expect(suggested([web()], seen(2)).notes).toEqual([]);
});

test("the replay names each flow and lookup that the policies refuse", () => {
  const { written } = suggested([web()], [named]);
  const flows = [
    named,
    flow({ names: ["one.example.org"] }, 80),
    flow({ names: ["one.example.org"], isInternal: true }),
  ];
  expect(refusedInReplay(written, contactsOf([web({ answered: ["example.org"] })], flows))).toEqual([
    "tcp port 80 from web-1 to one.example.org",
    "tcp port 443 from web-1 to one.example.org",
    "the lookup of example.org by web-1",
  ]);
});
