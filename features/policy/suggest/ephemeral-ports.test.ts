/** A suggestion fits the next run of a job, in which ports, names and addresses differ. */
import { expect, test } from "vitest";
import type { Flow, FlowEnd, LabelledContainer } from "../../../api/index.ts";
import { policyOf } from "../../../policy/index.ts";
import { judgeBy } from "./replay.ts";
import { suggestPolicies } from "./suggest-policies.ts";
import { unwatchedJobs } from "./unwatched-jobs.ts";

const lab = { network: "lab", labels: {}, names: [] };

function container(app: string, number: number, more: Partial<LabelledContainer> = {}): LabelledContainer {
  const place = { node: "h1", network: "lab", name: `${app}-${number}`, addresses: [`10.1.0.${number}`] };
  return { ...place, labels: { app }, identity: ["app"], lookups: { answered: [], failed: [] }, ...more };
}

type End = LabelledContainer | FlowEnd;

function flow(from: End, to: End, port: number, more: Partial<Flow> = {}): Flow {
  const endOf = (end: End): FlowEnd =>
    "kind" in end
      ? end
      : { kind: "container", address: end.addresses[0] ?? "", node: end.node, container: end.name };
  return {
    atMs: 0,
    node: "h1",
    verdict: "allowed",
    protocol: "tcp",
    port,
    from: endOf(from),
    to: endOf(to),
    count: 2,
    ...more,
  };
}

/** Returns each rule as `POLICY ingress PEER PORTS`. */
function rulesOf(containers: readonly LabelledContainer[], flows: readonly Flow[]) {
  const { policies, gaps, notes } = suggestPolicies(containers, flows, lab);
  const rules = policies.flatMap(({ policy: { metadata, spec } }) =>
    [
      ...(spec.ingress ?? []).map(({ from, ports }) => ({ direction: "ingress", peers: from, ports })),
      ...(spec.egress ?? []).map(({ to, ports }) => ({ direction: "egress", peers: to, ports })),
    ].map(({ direction, peers = [], ports = [] }) => {
      const who = peers.map(
        (peer) => peer.podSelector?.matchLabels?.["app"] ?? peer.ipBlock?.cidr ?? "network",
      );
      const numbers = ports.map(
        ({ protocol, port, endPort }) => `${protocol} ${port}${endPort ? `-${endPort}` : ""}`,
      );
      return `${metadata.name} ${direction} ${who} ${numbers}`;
    }),
  );
  return { rules, gaps, notes };
}

const driver = container("driver", 1);
const worker = container("worker", 2);
const worker2 = container("worker", 3);
const web = container("web", 4);

test("a port that the kernel chose becomes a range for its two workloads and its protocol", () => {
  const flows = [
    flow(worker, driver, 41_237),
    flow(web, driver, 4040),
    flow(worker, worker2, 35_001, { protocol: "udp" }),
  ];
  expect(rulesOf([driver, worker, worker2, web], flows)).toEqual({
    rules: [
      "driver ingress web TCP 4040",
      "driver ingress worker TCP 32768-60999",
      "web egress driver TCP 4040",
      "worker ingress worker UDP 32768-60999",
      "worker egress driver TCP 32768-60999",
      "worker egress worker UDP 32768-60999",
    ],
    gaps: [],
    notes: [],
  });
});

test.each([
  ["is well known", [flow(web, worker, 50_051)]],
  ["is round", [flow(web, worker, 40_000)]],
  ["two replicas have", [flow(web, worker, 45_679), flow(web, worker2, 45_679)]],
  ["is published", [flow(web, worker, 45_679, { via: { address: "192.0.2.1", port: 80 } })]],
  ["is JMX's", [flow(web, worker, 1099)]],
])("a port that %s stays single", (_, flows) => {
  const { rules, notes } = rulesOf([web, worker, worker2], flows);
  expect([rules[0], notes]).toEqual([`web egress worker TCP ${flows[0]?.port}`, []]);
});

test("the range is that of the server's container, in which a usual port stays single", () => {
  const wide = container("driver", 1, { portRange: { first: 1024, last: 65_535 } });
  expect(rulesOf([wide, web], [flow(web, wide, 23_457)]).rules[0]).toBe("driver ingress web TCP 1024-65535");
  const { rules, notes } = rulesOf([wide, web], [flow(web, wide, 5432)]);
  expect([rules[0], notes.length]).toEqual(["driver ingress web TCP 5432", 2]);
});

test.each<[End, string]>([
  [{ kind: "outside", address: "198.51.100.1" }, "198.51.100.1/32"],
  [{ kind: "container", address: "10.2.0.1", network: "data" }, "network"],
  [container("plain", 9, { labels: {}, identity: [] }), "10.1.0.9/32"],
])("an end that is no labelled workload gets no range, and a warning (%#)", (end, peer) => {
  const { rules, gaps, notes } = rulesOf("kind" in end ? [web] : [web, end], [flow(web, end, 41_237)]);
  expect([rules.includes(`web egress ${peer} TCP 41237`), gaps]).toEqual([true, []]);
  expect(notes).toContainEqual(expect.stringContaining("web-4 lists ports that may be random"));
});

test("the ranks of Open MPI may call each other in either direction", () => {
  const flows = [flow(driver, worker, 22), flow(worker, driver, 41_237), flow(worker, driver, 1025)];
  expect(rulesOf([driver, worker], flows).rules).toEqual([
    "driver ingress worker TCP 1024-1279,TCP 32768-60999",
    "driver egress worker TCP 22,TCP 1024-1279,TCP 32768-60999",
    "worker ingress driver TCP 22,TCP 1024-1279,TCP 32768-60999",
    "worker egress driver TCP 1024-1279,TCP 32768-60999",
  ]);
});

test("the flow of a job is not given to the next holder of its address", () => {
  const job = container("driver", 1, { hasEnded: true, startedAtMs: 0 });
  const next = container("web", 1, { startedAtMs: 60_000 });
  const unnamed = flow({ kind: "container", address: "10.1.0.1", node: "h1" }, worker, 7077);
  expect(rulesOf([job, next, worker], [unnamed]).rules).toContain("worker ingress driver TCP 7077");
  expect(rulesOf([next, worker], [unnamed]).gaps).toEqual([expect.stringContaining("unknown: 10.1.0.1")]);
});

test("a flow of an ended container is left out if the enforced policies refuse it", () => {
  const job = { ...driver, hasEnded: true as const };
  const allowed = flow(job, worker, 7077);
  const older = flow(job, worker, 22);
  const { policies } = suggestPolicies([job, worker], [allowed], lab);
  const judge = judgeBy(
    policies.map(({ policy }) => policyOf(policy)),
    [],
  );
  expect(suggestPolicies([job, worker], [allowed, older], lab, judge).policies).toMatchObject(
    policies.map(({ policy }) => ({ policy })),
  );
});

test.each([
  ["during the watch", 1000, true, 0, 0],
  ["a minute before the command", -60_000, false, 0, 1],
  ["long before the command", -600_000, false, 1, 0],
  ["long before the watch", -600_000, true, 0, 1],
])(
  "the command says what it has missed of a job that began %s",
  (_, startedAtMs, isWatch, gaps, warnings) => {
    const job = container("driver", 1, { hasEnded: true, startedAtMs, endedAtMs: startedAtMs + 1000 });
    const seen = { containers: [job, worker], flows: [flow(job, worker, 7077)] };
    const found = unwatchedJobs(seen, lab, { beginMs: 0, isWatch });
    expect([found.gaps.length, found.warnings.length]).toEqual([gaps, warnings]);
  },
);
