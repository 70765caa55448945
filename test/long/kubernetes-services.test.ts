/** Kubernetes Services in the catalog, Heddle's names in pods, and the type LoadBalancer. The tests build on each other. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, beforeEach, expect, onTestFailed, test } from "vitest";
import { poll, ServicesLab, type TestPod } from "../lab/kubernetes-services.ts";
import { componentsOf } from "../lab/local-api.ts";
import { programs } from "../lab/programs.ts";
import { allKnown, unknownRulesOn } from "../lab/unknown-rules.ts";

const rig = new ServicesLab();
const { h1, h2, h3, client, east, west, fabric } = rig;
const synced = { "heddle.io/sync": "true" };
let web1: TestPod;
let web2: TestPod;
let blog: TestPod;

const pathOf = (key: string) => `/api/v1/namespaces/${key.replace("/", "/services/")}`;
const patch = (key: string, change: object) => east.request("PATCH", pathOf(key), change);
const annotate = (key: string, annotations: object) => patch(key, { metadata: { annotations } });

function createService(key: string, metadata: object, spec: object = {}, api = east): void {
  const [namespace, name] = key.split("/");
  const ports = [
    { name: "http", port: 80, targetPort: "main" },
    { name: "metrics", port: 9090 },
  ];
  api.request("POST", `/api/v1/namespaces/${namespace}/services`, {
    metadata: { name, ...metadata },
    spec: { selector: { app: "web" }, ports, ...spec },
  });
}

function ingressOf(key: string): string[] {
  type Service = { status: { loadBalancer: { ingress?: { ip: string }[] } } };
  return (east.request<Service>("GET", pathOf(key)).status.loadBalancer.ingress ?? []).map(({ ip }) => ip);
}

/** Returns the pod's name and the address that it saw, or nothing. */
async function ask(address: string): Promise<string> {
  return (await client.runAsync(["timeout", "1", "bash", "-c", `cat </dev/tcp/${address}/80`])).stdout;
}

function serverRow(name: string) {
  return componentsOf(h1, { prefer: "server" }).find((row) => row.name === name);
}

const hasEvent = (key: string, text: string, api = east) =>
  expect.poll(() => rig.events(key, api), poll).toContainEqual(expect.stringContaining(text));

beforeAll(async () => {
  await rig.start();
  web1 = await rig.startPod(h1, "shop/web-1", "web");
  web2 = await rig.startPod(h2, "shop/web-2", "web");
  blog = await rig.startPod(h2, "blog/web-1", "web");
}, 400_000);
beforeEach(() => onTestFailed(() => void process.stderr.write(fabric.logs().slice(-8000))));
afterAll(() => rig.dispose(), 60_000);

test("the fast path knows the rules of kube-proxy", async () => {
  await expect.poll(() => h1.run(["nft", "list", "ruleset"]), poll).toMatch(/kube-proxy|KUBE-FORWARD/);
  expect(await unknownRulesOn(h1)).toMatchObject(allKnown);
});

test("labelled Services have their ready pods in DNS and in render, apart by namespace", async () => {
  createService("shop/web", { labels: synced }, { ipFamilyPolicy: "RequireDualStack" });
  createService("blog/web", { labels: synced }, { clusterIP: "None" });
  createService("shop/private", {});
  await rig.resolves("web-shop", [web1.ipv4, web2.ipv4]);
  await rig.resolves("web-shop", [web1.ipv6, web2.ipv6], "AAAA");
  await rig.resolves("web-blog", [blog.ipv4]);
  const ports = (name: string) =>
    rig.dig(h3, `${name}.service.consul`, "SRV").map((line) => line.split(" ")[2]);
  expect(ports("web-shop")).toEqual(["8080", "8080"]);
  await expect.poll(() => ports("_metrics._tcp.web-shop"), poll).toEqual(["9090", "9090"]);
  expect(rig.dig(h3, "private-shop.service.consul")).toEqual([]);
  const rendered = h3.run(h3.heddle("render", "nginx", "--service", "web-shop", "--dry-run"));
  for (const { ipv4 } of [web1, web2]) expect(rendered).toContain(`server ${ipv4}:8080`);
  await hasEvent("shop/web", "Normal Synced: in Heddle's catalog as web-shop");

  rig.setReady(web1, false);
  await rig.resolves("web-shop", [web2.ipv4]);
  rig.setReady(web1, true);
  await rig.resolves("web-shop", [web1.ipv4, web2.ipv4]);
});

test("a pod resolves Heddle's names through CoreDNS", async () => {
  const corefile = join(rig.lab.directory, "Corefile");
  writeFileSync(corefile, "consul:53 heddle:53 {\n  errors\n  forward . 169.254.1.1\n}\n");
  blog.container.start([programs("coredns").coredns, "-conf", corefile]);
  rig.http(h3, "/v1/agent/service/register", { Name: "db", Address: "192.0.2.7", Port: 5432 });
  for (const domain of ["consul", "heddle"]) {
    const dig = ["dig", "+short", "+tries=1", "+time=1", `@${blog.ipv4}`, `db.service.${domain}`];
    await expect.poll(() => web1.container.tryRun(dig).stdout, poll).toBe("192.0.2.7\n");
  }
});

test("with ACLs, a foreign name needs a label on the namespace, and bad annotations become Events", async () => {
  annotate("blog/web", {
    "heddle.io/service-name": "db",
    "heddle.io/service-tags": "v2, public",
    "heddle.io/service-meta-heddle-source": "docker:1",
  });
  await rig.resolves("v2.web-blog", [blog.ipv4]);
  await hasEvent("blog/web", "Warning InvalidAnnotation: heddle.io/service-name is ignored: ACLs are on");
  await hasEvent("blog/web", "the key heddle-source is reserved");
  expect(serverRow("kubernetes east")).toMatchObject({
    state: "degraded",
    summary: expect.stringContaining("Service blog/web"),
  });
  expect(rig.dig(h3, "db.service.consul")).toEqual(["192.0.2.7"]);

  annotate("blog/web", { "heddle.io/service-name": "news", "heddle.io/service-meta-heddle-source": null });
  east.request("PATCH", "/api/v1/namespaces/blog", {
    metadata: { labels: { "heddle.io/any-service-name": "true" } },
  });
  await rig.resolves("news", [blog.ipv4]);
  await rig.resolves("web-blog", []);
  await expect.poll(() => serverRow("kubernetes east"), poll).toMatchObject({ state: "ok" });
});

test("a second cluster adds and removes only its own instances; without a selector, endpoints need a node", async () => {
  createService("shop/web", { labels: synced }, { selector: undefined }, west);
  west.request("POST", "/apis/discovery.k8s.io/v1/namespaces/shop/endpointslices", {
    metadata: { name: "web", labels: { "kubernetes.io/service-name": "web" } },
    addressType: "IPv4",
    ports: [{ name: "http", port: 80 }],
    endpoints: [{ addresses: ["192.0.2.1"], nodeName: "h3" }, { addresses: ["192.0.2.2"] }],
  });
  await rig.resolves("web-shop", [web1.ipv4, web2.ipv4, "192.0.2.1"]);
  await rig.resolves("west.web-shop", ["192.0.2.1"]);
  await hasEvent("shop/web", "only endpoints with a nodeName count", west);
  west.request("DELETE", pathOf("shop/web"));
  await rig.resolves("web-shop", [web1.ipv4, web2.ipv4]);
});

const balanced = { type: "LoadBalancer", loadBalancerClass: "heddle.io/public" };
const wished = ["10.77.1.201", "fd77:0:0:1::234"];

test("a LoadBalancer gets its wished addresses; with Local, they follow the ready pod, which sees the client", async () => {
  rig.setReady(web2, false);
  const annotations = { "heddle.io/load-balancer-ips": wished.join(", ") };
  const spec = { ...balanced, ipFamilyPolicy: "RequireDualStack", externalTrafficPolicy: "Local" };
  createService("shop/front", { annotations }, spec);
  await expect.poll(() => ingressOf("shop/front"), poll).toEqual(wished);
  const answers = () => Promise.all(wished.map(ask));
  const from = (pod: string) => [
    `${pod} ${client.address}`,
    `${pod} fd77:0:0:1::${client.address.split(".")[3]}`,
  ];
  await expect.poll(answers, poll).toEqual(from("web-1"));
  rig.setReady(web2, true);
  rig.setReady(web1, false);
  await expect.poll(answers, poll).toEqual(from("web-2"));
  rig.setReady(web1, true);
});

test("a hostPort takes the packets of the node's address, but not those of a LoadBalancer with the same port", async () => {
  const portMappings = [{ hostPort: 80, containerPort: 8080, protocol: "tcp" }];
  await rig.startPod(h2, "shop/ingress", "ingress", { portMappings });
  await expect.poll(() => ask(h2.address), poll).toMatch(/^ingress /);
  for (const address of wished) await expect.poll(() => ask(address), poll).toMatch(/^web-2 /);
});

test("a node with the label exclude-from-external-load-balancers announces nothing, and the status says how to undo that", async () => {
  const label = "node.kubernetes.io/exclude-from-external-load-balancers";
  const setLabel = (node: string, value: string | null) =>
    east.request("PATCH", `/api/v1/nodes/${node}`, { metadata: { labels: { [label]: value } } });
  const answer = () => ask(wished[0] ?? "");
  setLabel("h2", "");
  await expect.poll(answer, poll).toMatch(/^web-1 /);
  rig.setReady(web1, false);
  await expect
    .poll(() => serverRow("public addresses")?.summary, poll)
    .toContain(`node h2 has the label ${label}; run \`kubectl label node h2 ${label}-\``);
  setLabel("h2", null);
  await expect.poll(answer, poll).toMatch(/^web-2 /);
  rig.setReady(web1, true);
});

test("a Service without a class is served too, and an exhausted range is reported until an address is free", async () => {
  createService("shop/foreign", {}, { ...balanced, loadBalancerClass: "example.org/other" });
  createService("blog/front", {}, { type: "LoadBalancer" });
  await expect.poll(() => ask("10.77.1.200"), poll).toMatch(/^web-1 /);
  createService("shop/late", {}, balanced);
  await hasEvent(
    "shop/late",
    "Warning AddressRefused: the public range 10.77.1.200-10.77.1.201 is exhausted",
  );
  expect(serverRow("kubernetes east")?.summary).toMatch(/^Service shop\/late: .* is exhausted/);
  patch("blog/front", { spec: { type: "ClusterIP" } });
  await expect.poll(() => ingressOf("shop/late"), poll).toEqual(["10.77.1.200"]);
  await expect.poll(() => serverRow("kubernetes east"), poll).toMatchObject({ state: "ok" });
  expect(ingressOf("shop/foreign")).toEqual([]);
});

test("a restarted server keeps addresses, and releases those of Services that were deleted meanwhile", async () => {
  await fabric.server.killHard();
  annotate("shop/front", { "heddle.io/load-balancer-ips": null });
  east.request("DELETE", pathOf("shop/late"));
  createService("blog/plain", {}, { type: "LoadBalancer" });
  createService("blog/public", {}, balanced);
  await rig.startServer("--no-default-load-balancer");
  await rig.connected();
  await expect.poll(() => ingressOf("blog/public"), poll).toEqual(["10.77.1.200"]);
  expect(ingressOf("shop/front")).toEqual(wished);
  expect(ingressOf("blog/plain")).toEqual([]);
  await expect.poll(() => ask("10.77.1.200"), poll).toMatch(/^web-1 /);
});

test("a restarted agent without an API server keeps its instances, except those whose container is gone", async () => {
  await rig.resolves("web-shop", [web1.ipv4, web2.ipv4]);
  const instances = () => rig.http<unknown[]>(h1, "/v1/catalog/service/web-shop");
  const before = instances();
  await east.stop();
  await fabric.agent(h2).killHard();
  await blog.container.dispose();
  await rig.startAgent(h2);
  await rig.resolves("news", []);
  await expect
    .poll(() => rig.row(h2, "kubernetes services")?.summary, poll)
    .toMatch(/^1 instance of 1 service in the catalog, last confirmed by Kubernetes (.* ago|just now)/);
  await rig.resolves("web-shop", [web1.ipv4, web2.ipv4]);

  await east.resume();
  await expect
    .poll(() => rig.row(h2, "kubernetes services")?.summary, poll)
    .toBe("1 instance of 1 service in the catalog");
  // Equal indexes show that no instance was registered again.
  expect(instances()).toEqual(before);
});

test("a terminating pod leaves the catalog, and a node without its cluster drops all instances", async () => {
  east.request("DELETE", `${web1.path}?gracePeriodSeconds=600`);
  await rig.resolves("web-shop", [web2.ipv4]);
  await fabric.agent(h2).stop();
  await fabric.startAgent(h2, "--no-docker");
  await expect.poll(() => rig.http(h1, "/v1/catalog/service/web-shop"), poll).toEqual([]);
});

test("an operator releases the addresses of a cluster that is gone", async () => {
  await east.stop();
  const held = () => rig.http<unknown[]>(h1, "/v1/heddle/public-addresses");
  rig.http(h1, "/v1/heddle/public-addresses/kubernetes/eas", {}, "DELETE");
  expect(held()).toHaveLength(3);
  rig.http(h1, "/v1/heddle/public-addresses/kubernetes/east", {}, "DELETE");
  await expect.poll(held, poll).toEqual([]);
});
