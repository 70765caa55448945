/**
 * Kubernetes' NetworkPolicy from a real API server to real packets, on two nodes. There are no kubelets: the test creates the
 * objects of pods, and calls CNI as containerd does. The tests build on each other.
 */
import { afterAll, beforeAll, beforeEach, expect, onTestFailed, test } from "vitest";
import type { Flows } from "../../api/index.ts";
import { CniRuntime } from "../lab/cni-runtime.ts";
import { waitFor } from "../lab/command.ts";
import type { Container } from "../lab/container.ts";
import { Fabric } from "../lab/fabric.ts";
import type { Host } from "../lab/host.ts";
import { ApiServer } from "../lab/kubernetes/api-server.ts";
import { Lab } from "../lab/lab.ts";
import { componentsOf } from "../lab/local-api.ts";

interface Sandbox {
  readonly container: Container;
  readonly addresses: readonly string[];
}

const poll = { interval: 100, timeout: 60_000 };
const lab = new Lab();
const h1 = lab.addHost("h1", 1);
const h2 = lab.addHost("h2", 1);
const fabric = new Fabric(h1);
const policies = "/apis/networking.k8s.io/v1/namespaces/shop/networkpolicies";
let api: ApiServer;
let db: Sandbox;
let web: Sandbox;
let guest: Sandbox;

const cluster = () => ["--kubernetes", `prod=${api.kubeconfig}`];
const startAgent = (host: Host) => fabric.startAgent(host, "--no-docker", ...cluster());
const heddle = (host: Host, ...args: readonly string[]) => host.tryRun(host.heddle(...args)).stdout;
const row = (host: Host, name: string) => componentsOf(host).find((each) => each.name === name);
const labelled = (matchLabels: object) => ({ matchLabels });
const relabel = (path: string, labels: object) =>
  api.request("PATCH", `/api/v1/namespaces/${path}`, { metadata: { labels } });

/** Returns the UID. */
function createPod(host: Host, key: string, app: string): string {
  const [namespace, name] = key.split("/");
  const ports = [{ name: "sql", containerPort: 5432 }];
  const spec = { nodeName: host.name, containers: [{ name: "main", image: "none", ports }] };
  const pod = { metadata: { name, labels: { app } }, spec };
  return api.request<{ metadata: { uid: string } }>("POST", `/api/v1/namespaces/${namespace}/pods`, pod)
    .metadata.uid;
}

async function attach(host: Host, key: string, uid: string): Promise<Sandbox> {
  const [namespace, name] = key.split("/");
  const container = host.addContainer(`c${host.containers.length}`);
  const runtime = new CniRuntime({ binDirs: [host.binDir], conf: host.confDir, enter: host.enter });
  const args = `IgnoreUnknown=1;K8S_POD_NAMESPACE=${namespace};K8S_POD_NAME=${name};K8S_POD_UID=${uid}`;
  const { ips = [] } = await runtime.add({ ...container.attachment, args });
  return { container, addresses: ips.map(({ address }) => address.split("/")[0] ?? "") };
}

const startPod = (host: Host, key: string, app: string) => attach(host, key, createPod(host, key, app));

/** Returns a result per family. Any reply counts, also a reset, so no pod needs a server. */
function reaches(from: Sandbox, to: Sandbox, port = 5432, seconds = 0.4): Promise<boolean[]> {
  return Promise.all(
    to.addresses.map(async (address) => {
      const connect = ["timeout", `${seconds}`, "bash", "-c", `exec 3<>/dev/tcp/${address}/${port}`];
      const { status, stderr } = await from.container.runAsync(["env", "LC_ALL=C", ...connect]);
      return status === 0 || stderr.includes("Connection refused");
    }),
  );
}

const open = [true, true];
const closed = [false, false];
const opens = (from: Sandbox, to: Sandbox, port?: number) =>
  expect.poll(() => reaches(from, to, port), poll).toEqual(open);
const closes = (from: Sandbox, to: Sandbox, port?: number) =>
  expect.poll(() => reaches(from, to, port), poll).toEqual(closed);

beforeAll(async () => {
  api = await ApiServer.start({ host: h1 });
  for (const name of ["shop", "guests"]) api.request("POST", "/api/v1/namespaces", { metadata: { name } });
  for (const { name } of [h1, h2]) api.request("POST", "/api/v1/nodes", { metadata: { name } });
  api.request("POST", "/api/v1/namespaces/kube-system/configmaps", {
    metadata: { name: "heddle-authority" },
  });
  await fabric.startServer(...cluster());
  await Promise.all([h1, h2].map(startAgent));
  for (const host of [h1, h2])
    await waitFor("the server", () => row(host, "server")?.state === "ok", poll.timeout);
  fabric.ask(h1, "network", "create", "pods", "--pool", "10.90.0.0/16", "fd90::/64", "--policy", "open");
  for (const host of [h1, h2])
    fabric.ask(
      host,
      "cni",
      "install",
      "--network",
      "pods",
      "--bin-dir",
      host.binDir,
      "--conf-dir",
      host.confDir,
    );
  db = await startPod(h1, "shop/db-0", "db");
  web = await startPod(h2, "shop/web-0", "web");
  guest = await startPod(h2, "guests/web-0", "web");
}, 300_000);
beforeEach(() => onTestFailed(() => void process.stderr.write(fabric.logs().slice(-8000))));
afterAll(async () => {
  await api?.dispose();
  await lab.dispose();
}, 60_000);

test("a policy admits the pods of its own namespace by label, at a named port", async () => {
  await opens(guest, db);
  const from = [
    { podSelector: labelled({ app: "web" }) },
    { namespaceSelector: labelled({ trusted: "yes" }) },
  ];
  const spec = { podSelector: labelled({ app: "db" }), ingress: [{ from, ports: [{ port: "sql" }] }] };
  api.request("POST", policies, { metadata: { name: "db", finalizers: ["example.org/keep"] }, spec });
  // A client that is paused would look like one that is refused.
  await waitFor("the policy", () => h1.run(["nft", "list", "ruleset"]).includes("shop/db"), poll.timeout);
  await closes(guest, db);
  await opens(web, db);
  expect(await reaches(web, db, 80)).toEqual(closed);
});

test("trace follows the address of a Service to its ready endpoints", async () => {
  const spec = { clusterIP: "10.96.7.7", ports: [{ name: "sql", port: 15_432 }] };
  await api.request("POST", "/api/v1/namespaces/shop/services", { metadata: { name: "db" }, spec });
  const trace = (to: string) => heddle(h1, "trace", "guests/web-0", to);
  expect(trace("10.96.7.7")).toContain("the Service shop/db has no ready endpoint for port 15432");
  expect(trace("10.96.7.7:80")).toContain("the Service shop/db has no TCP port 80");
  const address = db.addresses.find((each) => !each.includes(":"));
  api.request("POST", "/apis/discovery.k8s.io/v1/namespaces/shop/endpointslices", {
    metadata: { name: "db", labels: { "kubernetes.io/service-name": "db" } },
    addressType: "IPv4",
    ports: [{ name: "sql", port: 5432 }],
    endpoints: [{ addresses: [address] }, { addresses: ["192.0.2.99"], conditions: { ready: false } }],
  });
  const followed = trace("10.96.7.7:15432");
  expect(followed).toContain(`which kube-proxy balances; following ${address} port 5432, 1 of 1`);
  expect(followed).toMatch(/policy.*shop\/db/);
  // This cluster runs no kube-proxy.
  expect(heddle(h1, "trace", "shop/web-0", "10.96.7.7")).toContain(
    "of the service address 10.96.7.7 accepts no connection",
  );
  api.request("DELETE", "/apis/discovery.k8s.io/v1/namespaces/shop/endpointslices/db");
});

test("trace, flows and ipam who name pods and the deciding policy", async () => {
  const refused = heddle(h1, "trace", "guests/web-0", "shop/db-0:5432");
  expect(refused).toMatch(/^guests\/web-0 \(.* on h2\) → shop\/db-0 \(.* on h1\), port 5432/);
  expect(refused).toMatch(/Broken at policy on h1: .* is selected by prod:shop\/db; .*kubectl -n shop/);
  expect(heddle(h2, "trace", "shop/web-0", "shop/db-0:5432")).toContain(
    "rule 1 of policy prod:shop/db allows it",
  );
  expect(heddle(h2, "ipam", "who", "shop/db-0")).toContain(`${db.addresses[0]} is container shop/db-0 on h1`);
  expect(h1.tryRun(h1.heddle("trace", "shop/db-0", "shop/absent:80"))).toMatchObject({
    status: 4,
    stderr: expect.stringContaining('"shop/absent": no container has this name'),
  });
  const flows = async () => {
    await reaches(guest, db);
    return (fabric.ask(h2, "flows", "--dropped", "--from", "guests/web-0", "--policy", "shop/db") as Flows)
      .flows[0];
  };
  await expect.poll(flows, poll).toMatchObject({
    from: { container: "guests/web-0" },
    to: { container: "shop/db-0" },
    policy: "prod:shop/db",
  });
});

test("changed labels of pods and namespaces take effect", async () => {
  relabel("guests", { trusted: "yes" });
  await opens(guest, db);
  relabel("guests", { trusted: null });
  await closes(guest, db);
  relabel("shop/pods/web-0", { app: "other" });
  await closes(web, db);
  relabel("shop/pods/web-0", { app: "web" });
  await opens(web, db);
});

test("an egress rule finds a named port of a pod on another node", async () => {
  const spec = {
    podSelector: labelled({ app: "db" }),
    policyTypes: ["Egress"],
    egress: [{ ports: [{ port: "sql" }] }],
  };
  await opens(db, web, 80);
  api.request("POST", policies, { metadata: { name: "db-out" }, spec });
  await closes(db, web, 80);
  await opens(db, web);
  expect(heddle(h1, "trace", "shop/db-0", "shop/web-0:5432")).toContain("policy prod:shop/db-out allows it");
  api.request("DELETE", `${policies}/db-out`);
  await opens(db, web, 80);
});

test("a pod is closed until it is known, and does not get the labels of an older pod of its name", async () => {
  const successor = await attach(h2, "shop/web-0", "hash-of-a-static-pod");
  const results = [reaches(successor, db), reaches(successor, guest), reaches(guest, successor)];
  expect(await Promise.all(results)).toEqual([closed, closed, closed]);
  expect(row(h2, "policies")?.summary).toContain("shop/web-0");
  const [address = ""] = successor.addresses;
  expect(heddle(h2, "trace", address, "shop/db-0:5432")).toContain("is closed until");
  const flows = async () => {
    await reaches(successor, guest);
    return heddle(h2, "flows", "--dropped", "--from", address);
  };
  await expect.poll(flows, poll).toContain("not known");

  // Only a mirror pod lets a test choose the UID.
  api.request("DELETE", "/api/v1/namespaces/shop/pods/web-0?gracePeriodSeconds=0");
  const annotations = { "kubernetes.io/config.mirror": "hash-of-a-static-pod" };
  api.request("POST", "/api/v1/namespaces/shop/pods", {
    metadata: { name: "web-0", labels: { app: "other" }, annotations },
    spec: { nodeName: "h2", containers: [{ name: "main", image: "none" }] },
  });
  await opens(successor, guest);
  expect(await reaches(successor, db)).toEqual(closed);
  // The old sandbox keeps its own labels until it ends.
  expect(await reaches(web, db, 5432, 30)).toEqual(open);
});

test("an unreadable policy closes the pods that it selects, and the status names it", async () => {
  await opens(db, guest);
  const path = policies.replace("shop", "guests");
  // Programs disagree about whether such a number is octal. The API server only warns.
  const ingress = [{ from: [{ ipBlock: { cidr: "010.0.0.0/8" } }, { namespaceSelector: {} }] }];
  api.request("POST", path, { metadata: { name: "odd" }, spec: { podSelector: {}, ingress } });
  await closes(db, guest);
  await expect
    .poll(() => row(h2, "policies"), poll)
    .toMatchObject({
      state: "degraded",
      summary: expect.stringContaining("prod:guests/odd"),
    });
  expect(await reaches(web, db, 5432, 30)).toEqual(open);
  api.request("DELETE", `${path}/odd`);
  await opens(db, guest);
  await expect.poll(() => componentsOf(h2).filter(({ state }) => state !== "ok"), poll).toEqual([]);
});

test("servers and agents that restart without the API server keep enforcing, and catch up when it returns", async () => {
  await fabric.server.killHard();
  api.request("PATCH", `${policies}/db`, { spec: { ingress: [{ ports: [{ port: 80 }] }] } });
  api.signal("SIGSTOP");
  await Promise.all([h1, h2].map((host) => fabric.agent(host).killHard()));
  await fabric.startServer(...cluster());
  await Promise.all([h1, h2].map(startAgent));
  for (const host of [h1, h2])
    await waitFor("the server", () => row(host, "server")?.state === "ok", poll.timeout);
  await opens(web, db);
  expect(await Promise.all([reaches(guest, db), reaches(web, db, 80)])).toEqual([closed, closed]);
  api.signal("SIGCONT");
  await opens(guest, db, 80);
  await closes(web, db);
});

test("an agent without --kubernetes leaves its pods open, and says so", async () => {
  await fabric.agent(h1).killHard();
  await fabric.startAgent(h1, "--no-docker");
  await opens(guest, db);
  await expect
    .poll(() => row(h1, "pods"), poll)
    .toMatchObject({
      state: "degraded",
      summary: expect.stringContaining("does not enforce Kubernetes' NetworkPolicy for 1 pod"),
    });
});
