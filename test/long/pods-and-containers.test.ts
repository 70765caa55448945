/**
 * Policies between pods, containers and nodes, with a real API server and kube-proxy.
 * The tests build on each other.
 */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { afterAll, beforeAll, beforeEach, expect, onTestFailed, test } from "vitest";
import { Datagrams } from "../lab/datagrams.ts";
import { commandPoll } from "../lab/heddle.ts";
import type { Host } from "../lab/host.ts";
import { componentsOf } from "../lab/local-api.ts";
import { type Attached, PodFabric, podPools } from "../lab/pod-fabric.ts";
import { programs } from "../lab/programs.ts";

const poll = { interval: 20, timeout: 60_000 };
/** A probe that takes longer counts as refused, so each refusal is checked beside a probe that passes. */
const probeMs = 200;
const pods = new PodFabric();
const { fabric, h1, h2 } = pods;
const h3 = pods.lab.addHost("h3", 1);
const datagrams = new Datagrams();
let lastSourcePort = 20_000;
/** Pods of the namespace `default`; `db` has the port `api` at 5432. */
let db: Attached;
let web: Attached;
/** Containers of the network `default` on h3, which belongs to no cluster. */
let report: Attached;
let other: Attached;

type Target = Pick<Attached, "addresses">;
type Source = Pick<Attached, "container"> | Host;

const app = (name: string) => ({ matchLabels: { app: name } });
const inside = (matchLabels: object, podSelector?: object) => ({
  namespaceSelector: { matchLabels },
  podSelector,
});
const heddle = (...args: readonly string[]) => h1.tryRun(h1.heddle(...args));
const row = (host: Host, name: string) => componentsOf(host).find((each) => each.name === name);

function listening(attached: Attached): Attached {
  for (const port of [5432, 80]) datagrams.listen(attached.container, port);
  return attached;
}

/** Returns for each address whether a new connection arrives. */
function reaches(source: Source, { addresses }: Target, port = 5432): Promise<boolean[]> {
  const from = "container" in source ? source.container : source;
  return Promise.all(
    addresses.map(async (to) => {
      using sender = datagrams.sender({ from, to, port, sourcePort: ++lastSourcePort });
      sender.send();
      for (let ms = 0; ms < probeMs && !sender.arrival(); ms += 10) await sleep(10);
      return sender.arrival() !== undefined;
    }),
  );
}

const becomes = (isOpen: boolean, from: Source, to: Target, port?: number) =>
  expect.poll(() => reaches(from, to, port), poll).toEqual(to.addresses.map(() => isOpen));
const opens = becomes.bind(undefined, true);
const closes = becomes.bind(undefined, false);

async function isClosed(from: Source, to: Target, port?: number): Promise<void> {
  expect(await reaches(from, to, port)).not.toContain(true);
}

function apply(document: object) {
  const file = join(h1.dataDir, "policy.json");
  writeFileSync(
    file,
    JSON.stringify({ apiVersion: "networking.k8s.io/v1", kind: "NetworkPolicy", ...document }),
  );
  return heddle("policy", "apply", file);
}

beforeAll(() => pods.start([]), 300_000);
beforeEach(() => onTestFailed(() => void process.stderr.write(fabric.logs().slice(-8000))));
afterAll(async () => {
  datagrams.close();
  await pods.dispose();
}, 60_000);

test("pods are closed from their first packet until a server has copied the cluster's policies", async () => {
  fabric.ask(h1, "network", "rm", "default", "--force");
  fabric.ask(h1, "network", "create", "default", "--pool", "10.91.0.0/16", "fd91::/64", "--policy", "open");
  const neighbour = listening(await pods.attach(h1, "pods", "app=web"));
  [db, web] = await Promise.all([
    pods
      .startPod(h1, { namespace: "default", name: "db", labels: { app: "db" }, port: 5432 })
      .then(listening),
    pods.startPod(h2, { namespace: "default", name: "web", labels: { app: "web" } }).then(listening),
  ]);
  await Promise.all([isClosed(db, neighbour), isClosed(neighbour, db)]);
  await expect
    .poll(() => row(h1, "policies"), poll)
    .toMatchObject({
      state: "degraded",
      summary: expect.stringContaining("servers run with --kubernetes prod"),
    });
  await fabric.server.killHard();
  await fabric.startServer(...pods.clusterFlags);
  await Promise.all([opens(db, neighbour), opens(neighbour, db), opens(web, db)]);
  await pods.createPolicy("default", "db", {
    podSelector: app("db"),
    ingress: [{ from: [inside({})], ports: [{ protocol: "UDP", port: "api" }] }],
  });
  await closes(neighbour, db);
  await opens(web, db);
  await isClosed(web, db, 80);
});

test("a network's policy with a named port admits only the numbered ones, and the status does not complain", async () => {
  await fabric.startAgent(h3, "--no-docker");
  await pods.prepare(h3);
  const faults = () => componentsOf(h3).filter(({ state }) => state !== "ok");
  await expect.poll(faults, poll).toEqual([]);
  report = listening(await pods.attach(h3, "default", "app=report"));
  other = listening(await pods.attach(h3, "default", "app=db"));
  await opens(web, other, 80);

  const named = {
    podSelector: app("db"),
    ingress: [
      {
        ports: [
          { protocol: "UDP", port: "api" },
          { protocol: "UDP", port: 80 },
        ],
      },
    ],
  };
  const metadata = { name: "named", finalizers: ["example.org/keep"], uid: "1" };
  expect(apply({ metadata, spec: named })).toMatchObject({
    status: 0,
    stderr: expect.stringContaining("only pods have named ports"),
  });
  await closes(web, other);
  await opens(web, other, 80);
  heddle("policy", "rm", "named");
});

test("a policy in Kubernetes admits a container and a node to a pod, and the pod to a container", async () => {
  const reports = inside({ "heddle.io/network": "default" }, app("report"));
  const node = inside({ "heddle.io/nodes": "true" }, { matchLabels: { "kubernetes.io/hostname": "h3" } });
  await Promise.all([isClosed(report, db), isClosed(h3, db)]);
  await pods.createPolicy("default", "reports", {
    podSelector: app("db"),
    ingress: [{ from: [reports, node] }],
    egress: [{ to: [reports] }],
  });
  await Promise.all([opens(report, db), opens(h3, db), closes(db, other), opens(db, report)]);
  await Promise.all([isClosed(other, db), isClosed(h2, db)]);
});

test("a policy of a network admits chosen pods to a container, and the container to their named port", async () => {
  const prod = (name: string) =>
    inside({ "heddle.io/cluster": "prod", "kubernetes.io/metadata.name": "default" }, app(name));
  const egress = [{ to: [prod("db")], ports: [{ protocol: "UDP", port: "api" }] }];
  const spec = { podSelector: app("report"), ingress: [{ from: [prod("web")] }], egress };
  await opens(report, db, 80);
  expect(apply({ metadata: { name: "report" }, spec })).toMatchObject({ status: 0, stderr: "" });
  await Promise.all([closes(db, report), closes(report, db, 80)]);
  await Promise.all([opens(web, report), opens(report, db)]);
  await Promise.all([isClosed(other, report), isClosed(report, web)]);
});

test("a Service of kube-proxy leads only where both policies allow its endpoint", async () => {
  // kube-proxy would wait half a minute for the address of its node.
  const addresses = [{ type: "InternalIP", address: h2.address }];
  pods.api.request("PATCH", "/api/v1/nodes/h2/status", { status: { addresses } });
  const limits = ["--conntrack-max-per-core=0", "--oom-score-adj=0"];
  const identity = [
    "--kubeconfig",
    pods.api.kubeconfig,
    "--hostname-override=h2",
    `--cluster-cidr=${podPools.join()}`,
  ];
  h2.start([programs("kube-proxy")["kube-proxy"], "--proxy-mode=nftables", ...identity, ...limits]);
  const ports = (...numbers: number[]) =>
    numbers.map((port, i) => ({ name: `p${i}`, protocol: "UDP", port }));
  const service = { addresses: ["10.96.0.50"] };
  await pods.request("POST", "/api/v1/namespaces/default/services", {
    metadata: { name: "db" },
    spec: { clusterIP: service.addresses[0], ports: ports(80, 5432) },
  });
  await pods.request("POST", "/apis/discovery.k8s.io/v1/namespaces/default/endpointslices", {
    metadata: { name: "db", labels: { "kubernetes.io/service-name": "db" } },
    addressType: "IPv4",
    ports: ports(5432, 80),
    endpoints: [{ addresses: [db.addresses[0]] }],
  });
  const egress = [{ to: [{ podSelector: app("db") }], ports: [{ protocol: "UDP", port: "api" }] }];
  await pods.createPolicy("default", "web", { podSelector: app("web"), policyTypes: ["Egress"], egress });
  await closes(web, other);
  await opens(web, service, 80);
  await isClosed(web, service, 5432);
});

test("commands list the cluster's policies with their origin, and refuse to change them", async () => {
  const listed = heddle("policy", "ls").stdout;
  expect(listed).toMatch(/^prod:default +db +app In db +1 rule +open +kubernetes$/m);
  expect(listed).toMatch(/^default +report .* heddle$/m);
  const show = () => heddle("policy", "show", "prod:default/reports").stdout;
  await expect
    .poll(show, { ...poll, ...commandPoll })
    .toMatch(
      /# origin +Kubernetes cluster prod.*now 1 pod\n# +default\/db on h1.*containers with app=report in network default/s,
    );
  const refusal = {
    status: 1,
    stderr: expect.stringMatching(/belongs to Kubernetes cluster prod; run `kubectl --namespace default/),
  };
  expect(h1.tryRun(h1.heddle("policy", "apply", "-"), { input: show() })).toMatchObject(refusal);
  expect(apply({ metadata: { name: "web" }, spec: { podSelector: app("none") } }).stderr).toContain(
    "applies to the network default; to change prod:default/web, use kubectl",
  );
  expect(heddle("policy", "rm", "prod:default/db")).toMatchObject(refusal);
  expect(heddle("policy", "rm", "prod:*", "--yes").stderr).toContain("remove --kubernetes prod");
});

test("agents that restart without the API server and the server neither open nor cut pods", async () => {
  pods.api.signal("SIGSTOP");
  await fabric.server.killHard();
  for (const host of [h1, h2]) fabric.ask(host, "down", "--data-dir", host.dataDir);
  await Promise.all([h1, h2].map((host) => fabric.agent(host).ended));
  // The agents must rebuild their rules from their own disks.
  for (const host of [h1, h2]) host.run(["nft", "delete", "table", "inet", "heddle_policy"]);
  await Promise.all([h1, h2].map((host) => pods.startAgent(host)));
  await Promise.all([opens(web, db), opens(report, db)]);
  await Promise.all([isClosed(other, db), isClosed(web, db, 80), isClosed(web, other)]);
  pods.api.signal("SIGCONT");
});

test("the policies of a cluster that has left the fabric can be removed", async () => {
  await fabric.startServer();
  await pods.prepare(h1);
  expect(heddle("policy", "rm", "prod:*").stderr).toMatch(/^ {2}prod:.*CLI_NOT_CONFIRMED/ms);
  expect(heddle("policy", "rm", "prod:*", "--yes")).toMatchObject({ status: 0 });
  expect(heddle("policy", "ls").stdout).not.toContain("prod:");
  await closes(report, db);
});
