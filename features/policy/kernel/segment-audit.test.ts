/** Against the real nft: policies in audit mode on a bridge, with and without br_netfilter. */
import * as fc from "fast-check";
import { afterAll, beforeAll, expect, test, vi } from "vitest";
import { parseIp } from "../../../base/addr/index.ts";
import { systemClock } from "../../../base/clock/index.ts";
import { type Kernel, openKernel } from "../../../kernel/index.ts";
import type { NetworkPolicy } from "../../../policy/index.ts";
import { randomPolicies, writtenPolicy } from "../../../test/fakes/random-policies.ts";
import { countAudits, expected, expectedAudits, inputOf, members } from "../../../test/lab/filter-members.ts";
import { FilterRig } from "../../../test/lab/filter-rig.ts";
import { requireSandbox } from "../../../test/world.ts";
import type { FilterInput } from "./filter-input.ts";
import { PolicyFilter } from "./policy-filter.ts";

requireSandbox();

const ports = members
  .filter(({ network }) => network === "a")
  .map((member) => ({ ...member, ips: member.ips.slice(0, 1), port: `hd${member.name}` }));
const audit = { "heddle.io/mode": "audit" };
const ofDb = { podSelector: { matchLabels: { app: "db" } } };

let main: Kernel;
let kernel: Kernel;
let rig: FilterRig;
let input: FilterInput;
let filter: PolicyFilter;

beforeAll(async () => {
  main = openKernel();
  rig = new FilterRig(ports);
  kernel = await main.inside(rig.netns);
  filter = new PolicyFilter({ kernel, clock: systemClock, input: () => input });
  await vi.waitFor(() => expect(rig.probe()).toEqual(expected([], 4, ports)), 20_000);
});

afterAll(async () => {
  await filter.stop();
  rig.close();
  kernel.close();
  main.close();
});

function apply(policies: readonly NetworkPolicy[]): Promise<void> {
  const { networks, ...rest } = inputOf(policies, ports);
  input = { ...rest, networks: networks.map((each) => ({ ...each, hasSegment: each.name === "a" })) };
  return filter.update();
}

const bridgeNetfilter = (value: 0 | 1) => rig.inNode(`sysctl -w net.bridge.bridge-nf-call-iptables=${value}`);
const policiesOfBridge = randomPolicies.map((all) =>
  all.slice(0, 3).map((policy) => ({ ...policy, network: "a" })),
);

test("frames arrive and are audited as in the reference implementation", async () => {
  bridgeNetfilter(1);
  await fc.assert(
    fc.property(policiesOfBridge, async (policies) => {
      await apply(policies);
      const audits = countAudits(kernel, filter, () =>
        expect(rig.probe()).toEqual(expected(policies, 4, ports)),
      );
      expect(audits).toEqual(expectedAudits(policies, 4, ports));
    }),
    { numRuns: 25 },
  );
}, 120_000);

test("without br_netfilter it closes nothing, and does not open a restricted sender", async () => {
  bridgeNetfilter(0);
  const trial = writtenPolicy("a", "trial", { policyTypes: ["Ingress", "Egress"] }, audit);
  await apply([trial]);
  expect(rig.probe()).toEqual(expected([], 4, ports));
  await apply([trial, writtenPolicy("a", "db", { ...ofDb, policyTypes: ["Egress"] })]);
  expect(rig.probe()).toEqual(expected([], 4, ports).filter((text) => !text.startsWith("a2")));
});

test("multicast is audited for each receiver, also from a restricted sender", async () => {
  bridgeNetfilter(1);
  const trial = writtenPolicy("a", "trial", {}, audit);
  for (const others of [[], [writtenPolicy("a", "db", { ...ofDb, policyTypes: ["Egress"], egress: [{}] })]]) {
    await apply([trial, ...others]);
    const audits = countAudits(kernel, filter, () => rig.send("a2", "all", parseIp("224.0.0.1"), 82));
    expect(audits).toEqual({ "ingress a/trial": 2 });
  }
});

test("a container keeps its further addresses until a policy is enforced", async () => {
  bridgeNetfilter(1);
  const shared = parseIp("10.1.0.99");
  const db = parseIp("10.1.0.2");
  const route = `ip -n a1 address add ${shared} dev eth0; ip -n a1 route add ${db} dev eth0 src ${shared}`;
  rig.inNode(`sh -ec '${route}'`);
  for (const [annotations, arriving] of [
    [audit, ["shared"]],
    [{}, []],
  ] as const) {
    await apply([writtenPolicy("a", "open", { ingress: [{}] }, annotations)]);
    rig.send("a1", "shared", db, 80);
    expect(rig.received()).toEqual(arriving);
  }
});
