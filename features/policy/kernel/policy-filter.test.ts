/**
 * Against the real nft: containers and pods of a node, pods of other nodes and a machine outside send packets to each other
 * under random policies, and what arrives is compared with the reference implementation.
 */
import * as fc from "fast-check";
import { afterAll, beforeAll, expect, test, vi } from "vitest";
import { type Family, familyOf, type Ip, parseIp } from "../../../base/addr/index.ts";
import { systemClock } from "../../../base/clock/index.ts";
import { type Kernel, openKernel } from "../../../kernel/index.ts";
import {
  labelSelector,
  type NetworkPolicy,
  type Pod,
  type PolicyRule,
  peerGroupsOf,
} from "../../../policy/index.ts";
import { MemoryKernel } from "../../../test/fakes/kernel/memory-kernel.ts";
import { randomNamePolicies, randomPolicies, writtenPolicy } from "../../../test/fakes/random-policies.ts";
import {
  countAudits,
  expected,
  expectedAudits,
  inputOf,
  type Member,
  members,
  outside,
  pod,
} from "../../../test/lab/filter-members.ts";
import { FilterRig } from "../../../test/lab/filter-rig.ts";
import { requireSandbox } from "../../../test/world.ts";
import type { FilterInput } from "./filter-input.ts";
import { PolicyFilter } from "./policy-filter.ts";

requireSandbox();

let main: Kernel;
let kernel: Kernel;
let rig: FilterRig;

beforeAll(async () => {
  main = openKernel();
  rig = new FilterRig(members);
  kernel = await main.inside(rig.netns);
  // IPv6 routes packets only once the kernel has seen the links' carrier.
  await vi.waitFor(() => expect(rig.probe(6)).toEqual(expected([], 6)), 20_000);
});

afterAll(() => {
  rig.close();
  kernel.close();
  main.close();
});

test("a policy without rules closes the containers of its network until it is removed", async () => {
  let input = inputOf([closed]);
  const filter = new PolicyFilter({ kernel, clock: systemClock, input: () => input });
  await filter.update();
  expect(rig.probe().filter((text) => text.includes("a1"))).toEqual([]);
  input = inputOf([]);
  await filter.update();
  expect(rig.probe().filter((text) => text.includes("a1"))).not.toEqual([]);
  await filter.stop();
});

const podChange = fc.record({
  name: fc.constantFrom("p1", "p2", "p4"),
  to: fc.constantFrom<Partial<Pod> | "unknown">(
    {},
    { labels: { app: "db" } },
    { labels: {} },
    { namespaceLabels: {} },
    { namedPorts: [] },
    "unknown",
  ),
});

const lookups = fc.array(
  fc.record({
    client: fc.constantFrom("a1", "a2", "b1", "p1", "p2"),
    server: fc.constantFrom(outside, ...members.slice(-3)),
    name: fc.constantFrom("example.org", "api.example.org", "v1.api.example.org", "example.net"),
  }),
  { maxLength: 12, size: "max" },
);

type Lookups = typeof lookups extends fc.Arbitrary<infer T> ? T : never;

function having(made: Lookups): readonly Member[] {
  const expiresAtMs = Date.now() + 600_000;
  return members.map((member) => ({
    ...member,
    learned: made
      .filter(({ client }) => client === member.name)
      .flatMap(({ server, name }) =>
        member.ips.flatMap((source) =>
          server.ips
            .filter((ip) => familyOf(ip) === familyOf(source))
            .map((destination) => ({ source, destination, name, expiresAtMs })),
        ),
      ),
  }));
}

test.each([
  ["any policies", randomPolicies, 150],
  ["policies by name", randomNamePolicies, 50],
])(
  "under %s, packets arrive and are audited as in the reference implementation, whatever came before",
  async (_, arbitrary, numRuns) => {
    let policies: readonly NetworkPolicy[] = [];
    let all = members;
    const learned = (ip: Ip) =>
      all.flatMap((each) => each.learned ?? []).filter(({ source }) => source === ip);
    const filter = new PolicyFilter({
      kernel,
      clock: systemClock,
      input: () => ({ ...inputOf(policies, all), learned }),
    });
    expect(rig.probe()).toEqual(expected([]));
    const families = fc.constantFrom<Family>(4, 6);
    await fc.assert(
      fc.property(
        arbitrary,
        families,
        podChange,
        lookups,
        lookups,
        async (next, family, change, early, late) => {
          policies = next;
          all = having(early);
          await Promise.all([filter.update(), filter.forget(members.flatMap(({ ips }) => ips))]);
          const [evicted, ...kept] = early;
          all = having([...kept, ...late]).map((each) =>
            typeof each.pod === "object" && each.name === change.name
              ? { ...each, pod: change.to === "unknown" ? change.to : { ...each.pod, ...change.to } }
              : each,
          );
          await Promise.all([
            filter.learn(having(late).flatMap((each) => each.learned ?? [])),
            filter.forget(members.find(({ name }) => name === evicted?.client)?.ips ?? []),
            filter.update(),
          ]);
          const probe = () => expect(rig.probe(family)).toEqual(expected(policies, family, all));
          expect(countAudits(kernel, filter, probe)).toEqual(expectedAudits(policies, family, all));
        },
      ),
      { numRuns },
    );
    policies = [];
    all = members;
    await filter.update();
    expect(rig.inNode("nft list tables")).toBe("");
    await filter.stop();
  },
  120_000,
);

const closed: NetworkPolicy = { name: "closed", network: "a", endpoints: [], ingress: [], egress: [] };
const onlyDb: NetworkPolicy = {
  ...closed,
  endpoints: labelSelector([{ key: "app", operator: "In", values: ["db"] }]),
};

test("an endpoint without a verdict, or with unknown labels, is closed where there is a policy", async () => {
  let input = inputOf(
    [onlyDb],
    members.filter(({ name }) => name !== "a1"),
  );
  const filter = new PolicyFilter({ kernel, clock: systemClock, input: () => input });
  const ofA1 = () => rig.probe().filter((text) => text.includes("a1"));
  await filter.update();
  expect(ofA1()).toEqual([]);
  input = {
    ...input,
    endpoints: [...input.endpoints, { network: "a", ips: [parseIp("10.1.0.1")], labels: undefined }],
  };
  await filter.update();
  expect(ofA1()).toEqual([]);
  input = inputOf([onlyDb]);
  await filter.update();
  expect(rig.probe()).toEqual(expected([onlyDb]));
  await filter.stop();
});

test("a pod that is not known is closed even without a policy, and an open pod needs no table", async () => {
  let input = inputOf(
    [],
    members.map((each) => (each.name === "p1" ? { ...each, pod: "unknown" } : each)),
  );
  const filter = new PolicyFilter({ kernel, clock: systemClock, input: () => input });
  await filter.update();
  for (const family of [4, 6] as const)
    expect(rig.probe(family)).toEqual(expected([], family).filter((text) => !text.includes("p1")));
  input = inputOf([writtenPolicy("k:empty", "closed", {})]);
  await filter.update();
  expect(rig.inNode("nft list tables")).toBe("");
  await filter.stop();
});

test.each([
  [{ protocol: "SCTP", port: 80 }, [80]],
  [{ protocol: "SCTP" }, [80, 81]],
  [{ protocol: "SCTP", port: "signal" }, [81]],
  [{ protocol: "UDP" }, []],
])("the port %j admits SCTP at %j", async (port, arriving) => {
  const namedPorts = [{ name: "signal", protocol: "sctp", port: 81 } as const];
  const server = pod(1, "k:a", {});
  const all = [{ ...server, pod: { ...(server.pod as Pod), namedPorts } }];
  await load(inputOf([writtenPolicy("k:a", "sctp", { ingress: [{ ports: [port] }] })], all));
  expect(rig.probeSctp(outside, server)).toEqual(arriving);
});

test("a closed endpoint reaches itself by a published port, and nobody else does", async () => {
  const filter = new PolicyFilter({ kernel, clock: systemClock, input: () => inputOf([closed]) });
  await filter.update();
  const a1 = parseIp("10.1.0.1");
  const host = parseIp("192.0.2.1");
  const publish = [
    "add table ip publish",
    "add chain ip publish inward { type nat hook prerouting priority -100; }",
    `add rule ip publish inward ip daddr ${host} udp dport 80 dnat to ${a1}`,
    "add chain ip publish outward { type nat hook postrouting priority 100; }",
    `add rule ip publish outward ip saddr ${a1} ip daddr ${a1} masquerade`,
  ];
  rig.inNode(`nft '${publish.join("; ")}'`);
  for (const name of ["a1", "a2", "b1", "outside"]) rig.send(name, name, host, 80);
  expect(rig.received()).toEqual(["a1"]);
  rig.inNode("nft delete table ip publish");
  await filter.stop();
});

test("a restarted filter replaces the table that it finds, and repairs what others change", async () => {
  const filter = new PolicyFilter({ kernel, clock: systemClock, input: () => inputOf([closed]) });
  filter.follow();
  await filter.update();
  expect(rig.probe()).toEqual(expected([closed]));
  rig.inNode("nft flush chain inet heddle_policy ingress");
  await vi.waitFor(() => expect(rig.probe()).toEqual(expected([closed])), 10_000);
  rig.inNode("nft delete table inet heddle_policy");
  await vi.waitFor(() => expect(rig.probe()).toEqual(expected([closed])), 10_000);
  await filter.stop();
  expect(rig.probe()).toEqual(expected([closed]));
});

function admitting(app: string, ports: PolicyRule["ports"] = []): NetworkPolicy {
  const endpoints = labelSelector([{ key: "app", operator: "In", values: [app] }]);
  return {
    name: app,
    network: "a",
    endpoints: [],
    ingress: [{ peers: [{ kind: "endpoints", endpoints }], ports }],
  };
}

async function load(input: FilterInput): Promise<string> {
  const filter = new PolicyFilter({ kernel, clock: systemClock, input: () => input });
  await filter.update();
  await filter.stop();
  return rig.inNode("nft list table inet heddle_policy");
}

const udp = (...numbers: number[]) =>
  numbers.map((port) => ({ protocol: "udp" as const, first: port, last: port }));

test("a member on another node passes by its own selection only, and only while it is a member", async () => {
  const first = admitting("first", udp(80));
  const second = admitting("second", udp(81));
  let input = inputOf([first, second]);
  const filter = new PolicyFilter({ kernel, clock: systemClock, input: () => input });
  const asMemberOf = async (...policies: NetworkPolicy[]) => {
    const ids = policies.flatMap(peerGroupsOf).map(({ id }) => id);
    input = {
      ...input,
      remoteMembers: (id) => (ids.includes(id) ? [...outside.ips, parseIp("fd01::7")] : []),
    };
    await filter.update();
    return rig.probe().filter((text) => text.startsWith("outside a1"));
  };
  expect(await asMemberOf(first)).toEqual(["outside a1:80"]);
  expect(rig.inNode("nft list set inet heddle_policy peers6")).toContain("fd01::7");
  expect(await asMemberOf(first, second)).toEqual(["outside a1:80", "outside a1:81"]);
  expect(await asMemberOf(second)).toEqual(["outside a1:81"]);
  expect(await asMemberOf()).toEqual([]);
  expect(rig.inNode("nft list set inet heddle_policy peers6")).not.toContain("fd01::7");
  await filter.stop();
});

test("the number of sets does not grow with the policies", async () => {
  const setsFor = async (count: number) => {
    const policies = Array.from({ length: count }, (_, i) => admitting(`app${i}`, udp(80, 443)));
    return (await load(inputOf(policies))).match(/\bset |dport \{/g);
  };
  expect(await setsFor(50)).toEqual(await setsFor(1));
});

test("the rules mean the same after an operator has saved and restored them", async () => {
  const named = writtenPolicy("k:a", "named", { egress: [{ ports: [{ protocol: "UDP", port: "api" }] }] });
  const policies = [admitting("web", udp(22, 53, 80, 443)), admitting("db", udp(81)), named];
  await load(inputOf(policies));
  expect(rig.probe()).toEqual(expected(policies));
  rig.inNode("sh -c '{ echo flush ruleset; nft list ruleset; } | nft -f -'");
  expect(rig.probe()).toEqual(expected(policies));
});

test("a packet's mark does not change its selection", async () => {
  const policies = [admitting("web", udp(80)), admitting("db", udp(81))];
  await load(inputOf(policies));
  rig.inNode(
    "nft 'table ip other { chain c { type filter hook prerouting priority 0; meta mark set 0x4003; }; }'",
  );
  expect(rig.probe()).toEqual(expected(policies));
  rig.inNode("nft delete table ip other");
});

test("the name of a policy stays a comment", async () => {
  const listed = await load(inputOf([{ ...admitting("web"), name: 'x"\nflush ruleset' }]));
  expect(listed).toContain('comment "a/x__flush_ruleset"');
});

test("a node without policies and without their tables runs no nft transaction", async () => {
  const empty = new MemoryKernel();
  const nftApply = vi.spyOn(empty, "nftApply");
  const input = () => ({ policies: [], networks: [], endpoints: [], remoteMembers: () => [] });
  await new PolicyFilter({ kernel: empty, clock: systemClock, input }).update();
  expect(nftApply).not.toHaveBeenCalled();
});
