/**
 * The life of one Kubernetes cluster with Heddle as its pod network, from the manifest to its removal. Each test builds on
 * the ones before it. Heddle has only the permissions that the manifest gives it.
 *
 *     client ── router ─┬─ node1 (control plane, Heddle's server), node2, and later node3
 *                       └─ a Docker host on another segment
 */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, afterEach, beforeAll, describe, expect, test } from "vitest";
import { BgpRouter } from "../lab/bgp-router.ts";
import { run, tryRun } from "../lab/command.ts";
import { Engine, image } from "../lab/engine.ts";
import type { Host } from "../lab/host.ts";
import { Cluster, podRanges } from "../lab/kubernetes/cluster.ts";
import { dnsAddress } from "../lab/kubernetes/coredns.ts";
import { eventually, settleMaxMs } from "../lab/kubernetes/eventually.ts";
import type { KubernetesNode } from "../lab/kubernetes/node.ts";
import { isReady, Pod, type PodObject } from "../lab/kubernetes/pod.ts";
import { Release } from "../lab/kubernetes/release.ts";
import { Lab } from "../lab/lab.ts";
import { OutsideNames, outsideGreeting, outsideServer } from "../lab/outside-names.ts";
import { PingStream } from "../lab/ping-stream.ts";
import { programs } from "../lab/programs.ts";
import { startAgent } from "../lab/start.ts";
import { projectRoot } from "../rules/source-files.ts";

const examples = join(projectRoot, "examples/kubernetes");
const corefile = "consul:53 heddle:53 {\n    errors\n    forward . 169.254.1.1\n}\n";
/** The first is in the nodes' subnet, so ARP announces it. BGP announces the second. */
const publicAddresses = { arp: "10.77.1.200", bgp: "198.51.100.100" };
const upgradedValues = [
  "image.tag=next",
  `pods.pools={${podRanges}}`,
  `loadBalancer.ranges={${Object.values(publicAddresses).map((address) => `${address}/32`)}}`,
  `config.forward={cluster.local=${dnsAddress}}`,
].map((each) => `--set=${each}`);

let lab: Lab;
let cluster: Cluster;
let release: Release;
let node1: KubernetesNode;
let node2: KubernetesNode;
let outsider: Host;
let engine: Engine | undefined;
/** Five behind the Service `web`: the even ones on node1, the odd ones on node2. */
let webs: readonly [Pod, Pod, ...Pod[]];
/** Both are on node1. */
let client: Pod;
let published: Pod;
/** A NetworkPolicy admits `friend`, on node1, to `db`, on node2. */
let db: Pod;
let friend: Pod;
const pods: Pod[] = [];
let statesBefore: string[][];

beforeAll(async () => {
  lab = new Lab();
  cluster = await Cluster.start(lab, { corefile });
  release = new Release(cluster);
  node1 = cluster.node("node1");
  node2 = cluster.node("node2");
  outsider = lab.addOutsider("client", "203.0.113.0/24");
  statesBefore = cluster.nodes.map(stateOf);
});

afterEach(({ task }) => {
  if (task.result?.state !== "fail") return;
  const commands = [
    "get pods --all-namespaces --output=wide",
    "get events --all-namespaces --field-selector=type=Warning",
    "-n kube-system logs --selector=app.kubernetes.io/name=heddle --all-containers --prefix --tail=20",
  ];
  for (const command of commands) process.stderr.write(cluster.api.tryKubectl(...command.split(" ")).stdout);
});

afterAll(async () => {
  engine?.tryDocker("rm", "-f", "billing", "intruder");
  await engine?.stop();
  await cluster?.dispose();
  await lab?.dispose();
});

type Client = { readonly enter: readonly string[] };

const inUrl = (address: string) => (address.includes(":") ? `[${address}]` : address);
const whoUrl = (address: string, port = 80) => `http://${inUrl(address)}:${port}/cgi-bin/who`;
/** Returns the addresses in the output of nslookup. */
const resolved = (output: string) => (output.match(/(?<=^Address: )[\d.]+$/gm) ?? []).toSorted();

/** Opens `count` connections. Returns the pod that answered each, and the client's address as that pod saw it. */
function ask(from: Client, url: string, count = 1, seconds = 20): { pod: string; peer: string }[] {
  const curl = ["curl", "-fsSg", "--fail-early", "--noproxy", "*", "--max-time", `${seconds}`];
  const lines = run([...from.enter, ...curl, ...Array<string>(count).fill(url)]);
  return [...lines.matchAll(/^(\S+) \[?(?:::ffff:)?([^\]\s]+)/gm)].map(([, pod = "", peer = ""]) => ({
    pod,
    peer,
  }));
}

/** Waits until `count` connections in a row are answered. */
function reach(from: Client, url: string, count = 1) {
  return eventually(`an answer from ${url}`, () => ask(from, url, count, 2));
}

/** Waits until a connection times out, as a policy makes it. */
async function isShutOut(from: Client, url: string): Promise<void> {
  const curl = ["curl", "-sg", "--noproxy", "*", "--connect-timeout", "1", url];
  await eventually(`${url} to be closed`, () => expect(tryRun([...from.enter, ...curl]).status).toBe(28));
}

function addPod(name: string, node: string, labels: Record<string, string>, hostPort?: number): Pod {
  const pod = new Pod(cluster, name, { node, labels, ...(hostPort && { hostPort }) });
  pods.push(pod);
  return pod;
}

function addService(name: string, selector: object, spec: object = {}, labels: object = {}): void {
  const ports = [{ name: "http", port: 80 }];
  const service = { metadata: { name, labels }, spec: { selector, ports, ...spec } };
  cluster.api.request("POST", "/api/v1/namespaces/default/services", service);
}

function addressesOf(service: string): string[] {
  const path = `/api/v1/namespaces/default/services/${service}`;
  return cluster.api.request<{ spec: { clusterIPs: string[] } }>("GET", path).spec.clusterIPs;
}

const serviceUrl = (service: string) => whoUrl(addressesOf(service)[0] ?? "");

function heddlePods(): PodObject[] {
  const path = "/api/v1/namespaces/kube-system/pods?labelSelector=app.kubernetes.io/name=heddle";
  return cluster.api.request<{ items: PodObject[] }>("GET", path).items;
}

function heddle(...args: readonly string[]): string {
  return release.heddle("node1", ...args);
}

/** `heddle status --fabric` fails unless all is well. */
async function fabricIsWell(podCount = 3): Promise<void> {
  await eventually("Heddle's pods to be ready", () =>
    expect(heddlePods().filter(isReady)).toHaveLength(podCount),
  );
  await eventually("a healthy fabric", () => heddle("status", "--fabric"));
  const curl = ["curl", "-s", "--noproxy", "*", "-X", "PUT"];
  for (const path of ["kv/open", "acl/bootstrap"])
    await eventually(`${path} to need a token`, () =>
      expect(cluster.node("node1").host.run([...curl, `127.0.0.1:8500/v1/${path}`])).toContain(
        "Permission denied",
      ),
    );
}

/** Lists what a pod network may leave on a node. Link-local addresses change with each boot. */
function stateOf(node: KubernetesNode): string[] {
  const script = `
    ls /sys/class/net
    for family in -4 -6; do ip $family route show table all; ip $family rule; done | grep -v '^local fe80:\\|^anycast '
    ip neighbour show nud permanent; ip neighbour show proxy
    { nft list ruleset; iptables-save; ip6tables-save; } | grep -i heddle
    find /etc/cni /opt/cni /run/heddle /var/lib/heddle* ! -type d || true`;
  return node.run(["sh", "-c", script]).split("\n").toSorted();
}

async function allPodsTalk(): Promise<void> {
  for (const pod of pods) await pod.ready();
  const addresses = pods.flatMap((pod) => pod.addresses);
  expect(new Set(addresses).size, addresses.join(" ")).toBe(addresses.length);
  for (const from of [client, webs[1]])
    for (const to of webs)
      expect(await reach(from, whoUrl(to.address))).toEqual([{ pod: to.name, peer: from.address }]);
  await reach(client, serviceUrl("web"), 10);
}

/** Returns the node that answers at a public address. The pod must see the client's address. */
async function nodeBehind(address: string): Promise<KubernetesNode | undefined> {
  const [answer] = await reach(outsider, whoUrl(address));
  expect(answer?.peer).toBe(outsider.address);
  return webs.find(({ name }) => name === answer?.pod)?.node;
}

/** Cuts the power of node1 or node2. The other one must serve the LoadBalancers, and its pods must lose no packet until `meanwhile` ends. */
async function losePower(node: KubernetesNode, meanwhile: () => Promise<void>): Promise<void> {
  const [from, to] = webs.filter((web) => web.node !== node) as [Pod, Pod];
  const local = new PingStream(`${from.name} to ${to.name}`, from, to.address);
  const outward = new PingStream(`${from.name} to the client`, from, outsider.address);
  for (const pings of [local, outward]) await pings.flows();

  await cluster.cutPower(node);
  for (const address of Object.values(publicAddresses)) expect(await nodeBehind(address)).toBe(from.node);
  await meanwhile();

  for (const pings of [local, outward]) {
    await pings.flows();
    await pings.stop();
    expect(pings.lost, pings.name).toBe(0);
  }
}

async function policyHolds(): Promise<void> {
  await reach(friend, whoUrl(db.address));
  await isShutOut(client, whoUrl(db.address));
}

describe("the manifest on an empty cluster", () => {
  test("makes the nodes ready and starts pods, and none of Heddle's containers restarts", async () => {
    cluster.api.apply(readFileSync(join(examples, "heddle.yaml"), "utf8"));
    await fabricIsWell();
    const web = (index: number) =>
      addPod(`web-${index}`, `node${1 + (index % 2)}`, { app: "web", index: `${index}` });
    webs = [web(0), web(1), web(2), web(3), web(4)];
    client = addPod("client", "node1", { app: "client" });
    published = addPod("published", "node1", { app: "published" }, 8088);
    const nodePort = (port: number) => ({ type: "NodePort", ports: [{ port: 80, nodePort: port }] });
    addService("web", { app: "web" }, nodePort(30080));
    addService("web-local", { app: "web" }, { ...nodePort(30081), externalTrafficPolicy: "Local" });
    addService("web-headless", { app: "web" }, { clusterIP: "None" });
    addService("web-1", { index: "1" });
    await allPodsTalk();
    cluster.api.kubectl("wait", "--for=condition=Ready", "nodes", "--all", "--timeout=50s");
    const containers = heddlePods().flatMap(({ status }) => status.containerStatuses ?? []);
    expect(containers.map(({ restartCount }) => restartCount)).toEqual([0, 0, 0, 0]);
  });

  test("each node reaches each pod, the Service and its own NodePort", async () => {
    for (const node of cluster.nodes) {
      for (const web of webs)
        expect(await reach(node, whoUrl(web.address))).toMatchObject([{ pod: web.name }]);
      expect(await reach(node, serviceUrl("web"), 10)).toHaveLength(10);
      expect(await reach(node, whoUrl(node.address, 30080), 10)).toHaveLength(10);
    }
  });

  test("a Service reaches all of its pods, and they see the calling pod's address", async () => {
    const seen = new Set<string>();
    await eventually("an answer from each pod", () => {
      for (const { pod, peer } of ask(client, serviceUrl("web"), 10)) seen.add(`${pod} ${peer}`);
      expect(seen.size).toBeGreaterThanOrEqual(webs.length);
    });
    expect([...seen].toSorted()).toEqual(webs.map(({ name }) => `${name} ${client.address}`));
  });

  test("a pod reaches itself by its Service", async () => {
    expect(await reach(webs[1], serviceUrl("web-1"))).toMatchObject([{ pod: "web-1" }]);
  });

  test("pods and outside clients reach the NodePort of each node", async () => {
    for (const { address } of cluster.nodes)
      for (const from of [client, outsider])
        expect(await reach(from, whoUrl(address, 30080), 10)).toHaveLength(10);
  });

  test("externalTrafficPolicy: Local stays on the node and keeps the client's address", async () => {
    for (const node of cluster.nodes) {
      const local = webs
        .filter((web) => web.node === node)
        .map(({ name }) => ({ pod: name, peer: outsider.address }));
      const answers = await reach(outsider, whoUrl(node.address, 30081), 10);
      expect(answers).toHaveLength(10);
      expect(local).toEqual(expect.arrayContaining(answers));
    }
  });

  test("a hostPort answers outside clients, pods of both nodes, and its node on loopback", async () => {
    for (const from of [outsider, client, webs[1]])
      expect(await reach(from, whoUrl(node1.address, 8088))).toMatchObject([{ pod: published.name }]);
    expect(await reach(node1, whoUrl("127.0.0.1", 8088))).toMatchObject([{ pod: published.name }]);
  });

  test("a pod reaches the API server by its Service, and a host outside", async () => {
    const authority = "/var/run/secrets/kubernetes.io/serviceaccount/ca.crt";
    const version = () =>
      webs[1].exec("curl", "-fsS", "-m5", "--cacert", authority, "https://10.96.0.1/version");
    expect(await eventually("the API server", version)).toContain("gitVersion");
    expect(client.exec("ping", "-c1", "-W20", outsider.address)).toContain("1 packets received");
  });

  test("a pod resolves Services of its own and of another namespace, and a headless one", async () => {
    expect(await eventually("a name", () => client.exec("curl", "-fsS", "-m5", "http://web/"))).toBe("ok\n");
    const resolve = (name: string) =>
      resolved(client.exec("nslookup", "-type=a", `${name}.svc.cluster.local`));
    await expect.poll(() => resolve("kube-dns.kube-system")).toEqual([dnsAddress]);
    await expect
      .poll(() => resolve("web-headless.default"))
      .toEqual(webs.map((web) => web.address).toSorted());
  });

  test("kubectl reads the log of a pod", () => {
    expect(cluster.api.kubectl("-n", "kube-system", "logs", "deployment/coredns")).toContain("CoreDNS");
  });
});

describe("an upgrade to another image, with an IPv6 pool and ranges for LoadBalancers", () => {
  test("replaces the server and each agent, and loses no packet and no request", async () => {
    const chart = ["heddle", join(examples, "chart"), "--namespace=kube-system", "--no-hooks"];
    const manifest = run([programs("helm").helm, "template", ...chart, ...upgradedValues]);

    const pings = new PingStream("client to web-1", client, webs[1].address);
    const report = ["--output", "/dev/null", "--write-out", "%{stderr}%{http_code} %{errormsg}\\n"];
    const url = `http://${addressesOf("web")[0]}/?[1-100000]`;
    const requests = client.start(["curl", "-s", "--noproxy", "*", "--rate", "10/s", ...report, url]);
    await pings.flows();
    cluster.api.apply(manifest);
    const isNew = (pod: PodObject) => isReady(pod) && pod.spec.containers[0]?.image === "heddle:next";
    await eventually("three pods of the new image", () => expect(heddlePods().filter(isNew)).toHaveLength(3));
    await fabricIsWell();
    await pings.flows();
    await requests.killHard();
    await pings.stop();

    expect(pings.lost).toBe(0);
    expect(new Set(requests.stderr.split("\n").slice(0, -1))).toEqual(new Set(["200 "]));
  });
});

describe("policies and names", () => {
  test("new pods have both address families, also behind a Service", async () => {
    db = addPod("db", "node2", { app: "db" });
    friend = addPod("friend", "node1", { role: "friend" });
    addService("db", { app: "db" }, { ipFamilyPolicy: "RequireDualStack" }, { "heddle.io/sync": "true" });
    for (const pod of [db, friend]) await pod.ready();
    expect(friend.addresses).toHaveLength(2);
    for (const addresses of [db.addresses, addressesOf("db")])
      for (const [family, peer] of friend.addresses.entries())
        expect(await reach(friend, whoUrl(addresses[family] ?? ""))).toEqual([{ pod: "db", peer }]);
  });

  test("a NetworkPolicy admits by label and named port, in both families, and follows the label", async () => {
    const containers = {
      namespaceSelector: { matchLabels: { "heddle.io/network": "shop" } },
      podSelector: { matchLabels: { role: "billing" } },
    };
    const from = [{ podSelector: { matchLabels: { role: "friend" } } }, containers];
    cluster.api.request("POST", "/apis/networking.k8s.io/v1/namespaces/default/networkpolicies", {
      metadata: { name: "db" },
      spec: { podSelector: { matchLabels: { app: "db" } }, ingress: [{ from, ports: [{ port: "http" }] }] },
    });
    const urls = [...db.addresses, ...addressesOf("db")].map((address) => whoUrl(address));
    for (const other of [client, webs[1]]) await isShutOut(other, whoUrl(db.address));
    for (const url of urls) await reach(friend, url);
    friend.label({ role: null });
    for (const url of urls) await isShutOut(friend, url);
    friend.label({ role: "friend" });
    for (const url of urls) await reach(friend, url);
  });

  test("the policy admits one Docker container outside of the cluster, which finds the pod by its service name", async () => {
    const host = lab.addHost("docker", 2);
    const docker = new Engine(host);
    engine = docker;
    const { token } = JSON.parse(heddle("token", "create", "--json")) as { token: string };
    const options = ["--docker", docker.socketPath, "--docker-plugin-dir", docker.pluginDir];
    await startAgent(host, { servers: [`${node1.address}:8502`], token, options });
    await docker.start();
    docker.loadImage();
    heddle("network", "create", "shop", "--pool", "10.90.0.0/16", "--policy", "open");
    const drivers = ["-d", "heddle", "--ipam-driver", "heddle", "-o", "heddle.network=shop"];
    docker.docker("network", "create", ...drivers, "--subnet", "10.90.0.0/16", "shop");
    for (const name of ["billing", "intruder"]) {
      const labels = ["-l", `role=${name}`, "-l", `heddle.service=${name}`, "--expose", "80"];
      const serve = ["/bin/sh", "-c", `echo ${name} > /index.html; exec httpd -f -p 80 -h /`];
      docker.docker(
        "run",
        "-d",
        "--name",
        name,
        "--network",
        "shop",
        "--dns",
        "169.254.1.1",
        ...labels,
        image,
        ...serve,
      );
    }
    const request = (name: string, to: string) => {
      const script = `printf 'GET /cgi-bin/who HTTP/1.0\\r\\n\\r\\n' | /bin/busybox nc -w 2 ${to} 80`;
      return docker.tryDocker("exec", name, "/bin/sh", "-c", script).stdout;
    };
    const lookup = () =>
      docker.tryDocker("exec", "billing", "nslookup", "-type=a", "db-default.service.consul").stdout;
    await expect.poll(() => resolved(lookup())).toEqual([db.address]);
    await expect.poll(() => request("billing", resolved(lookup())[0] ?? "")).toMatch(/^db .*10\.90\./m);
    await expect.poll(() => request("intruder", webs[1].address)).toMatch(/^web-1 /m);
    expect(request("intruder", db.address)).toBe("");
  });

  test("a pod reaches a Docker container by its name in Heddle's DNS", async () => {
    const request = () => client.exec("curl", "-fsS", "-m5", "http://billing.service.consul/");
    expect(await eventually("an answer from the container", request)).toBe("billing\n");
  });

  test("a pod that asks Heddle's DNS reaches an outside name of its policy and a Service, and looks up nothing else", async () => {
    const outside = await OutsideNames.start(lab);
    const annotations = {
      "heddle.io/dns": "allowed-names",
      "heddle.io/egress": JSON.stringify([{ to: [{ domainNames: ["api.example.org"] }] }]),
    };
    const egress = [{ to: [{ podSelector: { matchLabels: { app: "web" } } }] }];
    cluster.api.request("POST", "/apis/networking.k8s.io/v1/namespaces/default/networkpolicies", {
      metadata: { name: "job", annotations },
      spec: { podSelector: { matchLabels: { app: "job" } }, policyTypes: ["Egress"], egress },
    });
    const dnsConfig = {
      nameservers: ["169.254.1.1"],
      searches: ["default.svc.cluster.local", "svc.cluster.local", "cluster.local"],
      options: [{ name: "ndots", value: "5" }],
    };
    const job = new Pod(cluster, "job", { node: "node2", labels: { app: "job" }, dnsConfig });
    await job.ready();
    await isShutOut(job, `http://${outsideServer(2)[0]}/`);
    const get = (name: string) => job.exec("curl", "-fsS", "-m5", `http://${name}/`);
    expect(await eventually("the outside name", () => get("api.example.org"))).toBe(outsideGreeting);
    for (const name of ["web", "web.default"]) expect(await eventually(name, () => get(name))).toBe("ok\n");
    expect(() => get("other.example.org")).toThrow(/Could not resolve/);
    expect(outside.asked).not.toContain("other.example.org");
  });

  test("the fabric is healthy with all of them", () => fabricIsWell());
});

describe("failures of nodes", () => {
  test("LoadBalancers get their addresses, and a client behind the router reaches them", async () => {
    const session = `protocol bgp { local as 65000; neighbor range 10.77.1.0/24 as 64512; dynamic name "node";
      ipv4 { import all; export none; }; }`;
    await BgpRouter.start(lab.router, { as: 65_000, statements: [session] });
    const nodes = cluster.nodes.map(({ name }) => name);
    heddle(
      "bgp",
      "peer",
      "add",
      "router",
      "--address",
      lab.router.address,
      "--as",
      "65000",
      "--node",
      ...nodes,
    );
    for (const [name, loadBalancerIP] of Object.entries(publicAddresses)) {
      addService(
        name,
        { app: "web" },
        { type: "LoadBalancer", externalTrafficPolicy: "Local", loadBalancerIP },
      );
      const status = () => cluster.api.request("GET", `/api/v1/namespaces/default/services/${name}`);
      await expect
        .poll(status)
        .toMatchObject({ status: { loadBalancer: { ingress: [{ ip: loadBalancerIP }] } } });
      expect(await nodeBehind(loadBalancerIP)).toBeDefined();
    }
  });

  test("after a power cut of node1, with the API server and the only server, node2 serves the LoadBalancers, and all returns after the boot", async () => {
    await losePower(node1, async () => {
      await cluster.boot(node1);
      await allPodsTalk();
      await fabricIsWell();
    });
    await policyHolds();
  });
});

describe("three servers", () => {
  const invitations = () => release.kubectl("get", "secret/heddle-invitations", "-o=jsonpath={.data}");

  test("one value grows the release, which keeps its data, loses no packet and leaves no token", async () => {
    heddle("kv", "put", "before", "kept");
    statesBefore.push(stateOf(await cluster.addNode()));
    release.upgrade("--take-ownership", "--server-side=false", ...upgradedValues);
    expect(() => release.upgrade("--set=server.nodes={node2,node3,node4}")).toThrow("store is on node node1");

    const pings = new PingStream("client to web-1", client, webs[1].address);
    await pings.flows();
    release.upgrade("--set=server.nodes={node1,node2,node3}");
    await release.survivesALoss("node3");
    await pings.flows();
    await pings.stop();

    expect(pings.lost).toBe(0);
    expect(await release.key("node3", "before")).toBe("kept");
    expect(release.kubectl("get", "service/heddle-server", "-o=jsonpath={.spec}")).not.toContain("NotReady");
    await expect.poll(invitations).toBe("");
    await expect.poll(() => release.heddle("node3", "token", "ls")).not.toContain("any server");
    expect(() => release.upgrade("--set-json=server.nodes=[]")).toThrow("this cluster has several servers");
  });

  test("a deleted pod returns as the same member", async () => {
    const id = release.memberId("node1");
    release.kubectl("delete", "pod", release.serverPod("node1"));
    await release.survivesALoss("node1");
    expect(release.memberId("node1")).toBe(id);
  });

  test("LoadBalancers, writes and new pods work without one of the nodes", () =>
    losePower(node2, async () => {
      await eventually("a write", () => release.heddle("node1", "kv", "put", "during", "kept"));
      // The first pod of a node needs a block of addresses from the servers.
      const late = addPod("late", "node3", { app: "late" });
      await late.ready();
      expect(await reach(client, whoUrl(late.address))).toMatchObject([{ pod: "late" }]);
    }));

  test("a node that is set up again under its old name joins without a person", async () => {
    node2.wipe();
    await cluster.boot(node2);
    await allPodsTalk();
    await policyHolds();
  });

  test("its server joins once it is forgotten", async () => {
    await eventually("the advice", () =>
      expect(release.kubectl("logs", release.serverPod("node2"))).toContain("run `heddle server forget`"),
    );
    await eventually("the old server to be forgotten", () => heddle("server", "forget", "node2"));
    await release.survivesALoss("node2");
    expect(await release.key("node2", "during")).toBe("kept");
  });

  test("the fabric is healthy again", () => fabricIsWell(6));
});

describe("the removal", () => {
  test("leaves no link, route, rule or file of Heddle on the nodes, except the store", async () => {
    const removal = join(examples, "removal/heddle-removal.yaml");
    release.uninstall("--no-hooks");
    const steps = [
      ["apply", "-f", removal],
      ["-n", "kube-system", "wait", "job/heddle-removal", "--for=condition=complete", "--timeout=4m"],
      ["delete", "-f", removal],
    ];
    for (const step of steps)
      expect(await cluster.api.kubectlAsync(step, { timeoutMs: settleMaxMs })).toMatchObject({ status: 0 });
    await expect.poll(heddlePods).toEqual([]);
    for (const node of cluster.nodes) {
      expect(node.run(["ls", "/var/lib/heddle-server"])).toContain("etcd");
      node.run(["rm", "-r", "/var/lib/heddle-server", "/var/lib/heddle-server-backup"]);
    }
    release.kubectl("delete", "lease", "heddle-store");
    await expect.poll(() => cluster.nodes.map(stateOf)).toEqual(statesBefore);
  });
});
