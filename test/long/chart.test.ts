/**
 * The Helm chart with the real Helm, and the commands of its pods against a real API server, with the permissions that the
 * manifests grant. The API server has no controllers, so the test plays the kubelet and writes the status of DaemonSets.
 */
import { cpSync, mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { parseAllDocuments } from "yaml";
import { systemClock } from "../../base/clock/index.ts";
import { ConfigFile } from "../../cli/config/config-file.ts";
import { readInvitations } from "../../cli/kubernetes/invitations.ts";
import { planStart } from "../../cli/kubernetes/server-start.ts";
import { markGrown } from "../../cli/kubernetes/store-record.ts";
import { createProgram } from "../../cli/program.ts";
import { KubernetesClient } from "../../features/kubernetes/client/client.ts";
import { isGathering } from "../../ipam/index.ts";
import { openStore } from "../../store/index.ts";
import { run, tryRun, waitFor } from "../lab/command.ts";
import { heddleCommand } from "../lab/heddle.ts";
import { ApiServer } from "../lab/kubernetes/api-server.ts";
import { programs } from "../lab/programs.ts";
import { chartPath, examplesPath, renderedFiles } from "../reference/manifests.ts";

const { helm } = programs("helm");
const api = new ApiServer();
const namespace = "kube-system";
const manifestPath = join(examplesPath, "heddle.yaml");

beforeAll(() => api.resume(), 240_000);
afterAll(() => api.dispose());

function template(...values: readonly string[]): string[] {
  const settings = values.flatMap((value) => ["--set", value]);
  return [helm, "template", "heddle", chartPath, "--namespace", namespace, ...settings];
}

describe("the chart", () => {
  test.each(Object.entries(renderedFiles))(
    "%s is current; otherwise run `npm run manifests`",
    (path, text) => {
      expect(readFileSync(join(examplesPath, path), "utf8")).toBe(text());
    },
  );

  test("passes Helm's lint", () => {
    expect(run([helm, "lint", "--strict", chartPath])).toContain("0 chart(s) failed");
  });

  test.each([
    ["pods.pools={10.244.0.0}", "/pods/pools/0"],
    ["pods.backend=host-gw", "'vxlan'"],
    ["pods.pool=10.244.0.0/16", "'pool' not allowed"],
    ["clusterName=Prod.1", "/clusterName"],
    ["etcd.endpoints={10.0.0.1:2379}", "/etcd/endpoints/0"],
    ["etcd.tlsSecret=etcd", "no effect without etcd.endpoints"],
    ["join.servers={s1:8502},etcd.endpoints={https://e1:2379}", "the cluster runs no server"],
    ["join.servers={s1:8502},loadBalancer.ranges={192.0.2.0/28}", "give the ranges to the fabric's servers"],
    ["join.servers={s1:8502},pods.backend=wireguard", "give the fabric's servers --pod-backend"],
    ["join.servers={s1:8502},loadBalancer.isDefault=false", "servers --no-default-load-balancer"],
    ["server.nodes={a}", "for one server, leave it empty"],
    ["server.nodes={a,b}", "2 nodes, which survive no more losses than 1"],
    ["server.nodes={a,b,c,d}", "4 nodes, which survive no more losses than 3"],
    ["server.nodes={a,b,c,d,e,f,g,h,i}", "at most 7 members"],
    ["server.nodes={a,b,a}", "/server/nodes"],
    ["server.nodes={a,b,c},etcd.endpoints={https://e1:2379}", "etcd.endpoints names another one"],
    ["server.nodes={a,b,c},join.servers={s1:8502}", "server.nodes has no effect with join.servers"],
    ["server.nodes={a,b,c},config.insecure=true", "only over TLS"],
    ["server.nodes={a,b,c},server.httpPort=8504", "needs port 8504"],
    ["server.httpPort=8500", "give each its own"],
    ["config.store=memory", "config.store is set by the chart"],
    ["config.datacentre=dc2", "config.datacentre is no key"],
    ["config.limits.session=10", "config.limits.session is no limit"],
    ["loadBalancer.ranges={192.0.2.100-192.0.2.20}", "are reversed"],
    ["loadBalancer.ranges={2001:db8::1:0-2001:db8::ff}", "are reversed"],
    ["loadBalancer.ranges={192.0.2.1-2001:db8::1}", "of one family"],
    ["loadBalancer.ranges={192.0.2.100-120}", "whole addresses"],
  ])("refuses %s", (value, cause) => {
    expect(tryRun(template(value))).toMatchObject({ status: 1, stderr: expect.stringContaining(cause) });
  });

  test.each([
    {
      name: "over etcd with IPv6 first",
      values: [
        "etcd.endpoints={https://e1:2379,https://e2:2379},etcd.tlsSecret=etcd,server.secret=acl",
        "pods.pools={fd00:10:244::/56,10.244.0.0/16},pods.backend=wireguard,image.pullSecrets={registry}",
        "loadBalancer.ranges={192.0.2.0/28,192.0.2.99-192.0.2.120,2001:db8::F-2001:db8:0:0:0:0:0:a0},loadBalancer.isDefault=false",
      ],
      workloads: ["DaemonSet heddle-agent", "DaemonSet heddle-server"],
      argument: "--server=[$(HEDDLE_SERVER_SERVICE_HOST)]:8502",
    },
    {
      name: "for five servers",
      values: [
        "server.nodes={a,b,c,d,e.example.org},server.secret=acl,server.env[0].name=TZ,server.env[0].value=UTC,config.backup-command=true",
      ],
      workloads: ["DaemonSet heddle-agent", "DaemonSet heddle-server"],
      argument: "--service=$(HEDDLE_SERVER_SERVICE_HOST):8502",
    },
    {
      name: "for an existing fabric",
      values: [
        "join.servers={s1:8502,[2001:db8::1]:8502},config.datacenter=dc2,config.limits.sessions=1000,agent.secret=dns,agent.maxUnavailable=10%",
        "agent.env[0].name=KUBERNETES_SERVICE_HOST,agent.env[0].value=192.0.2.1",
      ],
      workloads: ["DaemonSet heddle-agent"],
      argument: "--server=[2001:db8::1]:8502",
    },
  ])("renders objects $name that Kubernetes and Heddle accept", ({ values, workloads, argument }) => {
    const text = run(template(...values));
    run(api.kubectlCommand("apply", "--dry-run=server", "-f", "-"), { input: text });
    expect(text).toContain(argument);
    const objects = parseAllDocuments(text).map((document) => document.toJS());
    const running = objects.filter(
      ({ spec, metadata }) => spec?.template && !metadata.name.startsWith("heddle-removal"),
    );
    expect(running.map(({ kind, metadata }) => `${kind} ${metadata.name}`)).toEqual(workloads);

    const file = join(api.directory, "heddle.yaml");
    writeFileSync(
      file,
      objects.find(({ metadata }) => metadata.name === "heddle-config").data["heddle.yaml"],
    );
    const roles = createProgram().commands.filter((command) => ["server", "agent"].includes(command.name()));
    const flags = roles.map((role) => ConfigFile.read(file).flagsFor(role));
    expect(flags.map((each) => "kubernetes" in each)).toEqual([true, true]);
  });
});

/** Runs a step as the pods of this ServiceAccount do. */
function step(account: string, ...args: readonly string[]) {
  const kubeconfig = api.kubeconfigOf(namespace, account);
  return tryRun(heddleCommand("kubernetes", ...args, "--kubeconfig", kubeconfig));
}

/** Applies a manifest, and waits until the last of its bindings is in effect. */
async function apply(path: string, account: string, ...permission: readonly string[]): Promise<void> {
  api.kubectl("apply", "-f", path);
  const user = `--as=system:serviceaccount:${namespace}:${account}`;
  await waitFor(`the permissions of ${account}`, () =>
    api.kubectl("auth", "can-i", "-n", namespace, user, ...permission),
  );
}

function addPod(name: string, component: string, nodeName: string): void {
  const labels = { "app.kubernetes.io/name": "heddle", "app.kubernetes.io/component": component };
  const spec = { nodeName, terminationGracePeriodSeconds: 0, containers: [{ name: "main", image: "none" }] };
  api.request("POST", `/api/v1/namespaces/${namespace}/pods`, { metadata: { name, labels }, spec });
}

const exists = (object: string) => api.tryKubectl("get", "-n", namespace, object).status === 0;

describe("the embedded store", () => {
  const diskOf = (node: string) => join(api.directory, node);
  const prepare = (node: string) =>
    step("heddle-server", "prepare-store", "--node", node, "--data-dir", diskOf(node));
  const pinned = () =>
    api.kubectl("get", "pv/heddle-store", "-o", "jsonpath={.spec.nodeAffinity..values[0]}");

  async function isRecovering(node: string): Promise<boolean> {
    const store = await openStore(`sqlite:${diskOf(node)}/store.sqlite`, { clock: systemClock });
    try {
      return await isGathering(store);
    } finally {
      await store.close();
    }
  }

  /** As after `kubectl delete -f` and `kubectl apply -f`. */
  function recreateVolume(): void {
    api.request("PATCH", "/api/v1/persistentvolumes/heddle-store", { metadata: { finalizers: null } });
    api.request("DELETE", "/api/v1/persistentvolumes/heddle-store");
    api.kubectl("apply", "-f", manifestPath, "-l", "app.kubernetes.io/component=store");
  }

  beforeAll(async () => {
    for (const name of ["cp1", "cp2", "cp3"])
      api.request("POST", "/api/v1/nodes", {
        metadata: { name, labels: { "kubernetes.io/hostname": `${name}-host` } },
      });
    await apply(manifestPath, "heddle-server", "create", "leases");
  }, 120_000);

  test("is tied to the node of the first start", async () => {
    expect(prepare("cp1")).toMatchObject({
      status: 0,
      stdout: "the store at cp1 is now the store of this cluster\n",
    });
    expect(pinned()).toBe("cp1-host");
    expect(prepare("cp1").stdout).toBe("the store at cp1 is the store of this cluster\n");
    expect(await isRecovering("cp1")).toBe(false);
  });

  test("keeps its node when the manifest is deleted and applied again", () => {
    recreateVolume();
    addPod("heddle-server-0", "server", "cp2");
    expect(prepare("cp2")).toMatchObject({
      status: 1,
      stderr: expect.stringContaining("it is on node cp1-host"),
    });
    expect(pinned()).toBe("cp1-host");
    expect(exists("pod/heddle-server-0")).toBe(false);
  });

  test("begins with a recovery on another node once its own is deleted, even as a copy", async () => {
    cpSync(diskOf("cp1"), diskOf("cp3"), { recursive: true });
    api.request("DELETE", "/api/v1/nodes/cp1");
    recreateVolume();
    expect(prepare("cp3").stdout).toContain("no node joins until `heddle recover finish`");
    expect(pinned()).toBe("cp3-host");
    expect(await isRecovering("cp3")).toBe(true);
  });

  test("begins with a recovery when the disk of its node is lost", async () => {
    rmSync(diskOf("cp3"), { recursive: true });
    expect(prepare("cp3").stdout).toContain("no node joins until `heddle recover finish`");
    expect(await isRecovering("cp3")).toBe(true);
  });
});

describe("the start of one of three servers", () => {
  const diskOf = (node: string) => join(api.directory, "three", node);
  const leasePath = `/apis/coordination.k8s.io/v1/namespaces/${namespace}/leases/heddle-store`;
  let client: KubernetesClient;
  const optionsOf = (node: string) => ({
    client,
    namespace,
    node,
    dataDir: diskOf(node),
    clock: systemClock,
  });
  const start = (node: string) => planStart(optionsOf(node));

  beforeAll(async () => {
    const path = join(api.directory, "three.yaml");
    writeFileSync(path, run([...template("server.nodes={cp4,cp2,cp3}"), "--no-hooks"]));
    const parts = ["invitations", "server"].map((each) => `app.kubernetes.io/component=${each}`);
    for (const part of parts) api.kubectl("apply", "-f", path, "-l", part);
    const kubeconfig = api.kubeconfigOf(namespace, "heddle-server");
    client = await KubernetesClient.open({ name: "kubernetes", kubeconfig, clock: systemClock });
    await waitFor("the permission to read the invitations", () => readInvitations({ client, namespace }));
    return () => client.close();
  }, 120_000);

  test("is refused if the store is on an unlisted node, or in another etcd", async () => {
    api.request("PATCH", leasePath, { spec: { holderIdentity: "cp1" } });
    await expect(start("cp4")).rejects.toThrow("the store is on node cp1; add that node");
    api.request("PATCH", leasePath, { spec: { holderIdentity: "etcd:heddle/" } });
    await expect(start("cp4")).rejects.toThrow("set etcd.endpoints again");
  });

  test("founds a new fabric on the first node only", async () => {
    api.request("DELETE", leasePath);
    await expect(start("cp2")).rejects.toThrow("waits for a token");
    expect(await start("cp4")).toEqual({ prepared: { place: "cp4", state: "first" } });
    await expect(start("cp2")).rejects.toThrow("waits for a token");
  });

  test("is refused on a node with another store, until that is moved away", async () => {
    cpSync(diskOf("cp4"), diskOf("cp2"), { recursive: true });
    await markGrown(optionsOf("cp4"));
    api.request("PATCH", `/api/v1/namespaces/${namespace}/secrets/heddle-invitations`, {
      stringData: { cp2: "secret" },
    });
    await expect(start("cp2")).rejects.toThrow("move /var/lib/heddle-server away");
    rmSync(diskOf("cp2"), { recursive: true });
    expect(await start("cp2")).toEqual({ token: "secret" });
  });

  test("needs no API server on a member", async () => {
    mkdirSync(join(diskOf("cp3"), "etcd"), { recursive: true });
    const away = { request: () => Promise.reject(new Error("no route to host")) };
    expect(await planStart({ ...optionsOf("cp3"), client: away })).toEqual({ token: undefined });
  });

  test("founds no second fabric when the first node has lost its disk, also not as the only server", async () => {
    expect(await start("cp4")).toMatchObject({ prepared: { state: "same" } });
    rmSync(diskOf("cp4"), { recursive: true });
    await expect(start("cp4")).rejects.toThrow("run `heddle server forget`");

    await apply(manifestPath, "heddle-server", "patch", "pv/heddle-store");
    const alone = () => step("heddle-server", "prepare-store", "--node", "cp3", "--data-dir", diskOf("cp4"));
    expect(alone().stderr).toContain("this cluster has several servers");
    api.kubectl("-n", namespace, "annotate", "lease", "heddle-store", "heddle.io/grown-");
    expect(alone().stdout).toContain("no node joins until `heddle recover finish`");
  });
});

describe("the removal", () => {
  const daemonSets = `/apis/apps/v1/namespaces/${namespace}/daemonsets`;
  const removal = (...args: readonly string[]) => step("heddle-removal", ...args, "--timeout", "1ms");

  beforeAll(() => apply(join(examplesPath, "removal"), "heddle-removal", "list", "pods"), 120_000);

  test("is refused while a pod has an address of the pools", () => {
    const check = (...args: readonly string[]) => step("heddle-agent", "check-removal", ...args);
    const setStatus = (status: object) =>
      api.request("PATCH", `/api/v1/namespaces/${namespace}/pods/web/status`, { status });
    for (let n = 0; n < 101; n++) addPod(`pending-${n}`, "other", "cp3");
    addPod("web", "other", "cp3");
    expect(check().status).toBe(0);
    setStatus({ phase: "Running", podIP: "10.244.0.5", podIPs: [{ ip: "10.244.0.5" }] });
    for (const args of [[], ["--pool=10.244.0.0/16", "--pool=fd00::/56"]])
      expect(check(...args)).toMatchObject({ status: 1, stderr: expect.stringContaining("kube-system/web") });
    expect(check("--pool=10.245.0.0/16").status).toBe(0);
    setStatus({ phase: "Succeeded" });
    expect(check().status).toBe(0);
  });

  test("cleans no node while the agents' DaemonSet exists, or a pod of Heddle on that node", () => {
    const begin = (node: string) => removal("begin-removal", "--node", node);
    expect(begin("cp2")).toMatchObject({ status: 1, stderr: expect.stringContaining("heddle-agent exists") });
    api.request("DELETE", `${daemonSets}/heddle-agent`);
    addPod("heddle-agent-x", "agent", "cp2");
    expect(begin("cp2")).toMatchObject({
      status: 1,
      stderr: expect.stringContaining("heddle-agent-x still runs"),
    });
    expect(begin("cp3").status).toBe(0);
  });

  test("names the nodes that are not clean, and keeps the record of the store", () => {
    const setReady = (numberReady: number) =>
      api.request("PATCH", `${daemonSets}/heddle-removal/status`, {
        status: { observedGeneration: 1, desiredNumberScheduled: 2, numberReady },
      });
    expect(removal("finish-removal").stderr).toContain("has not started");
    addPod("heddle-removal-x", "removal", "cp2");
    setReady(1);
    expect(removal("finish-removal")).toMatchObject({
      status: 1,
      stderr: expect.stringContaining("1 node is not clean (cp2)"),
    });
    setReady(2);
    expect(removal("finish-removal").stdout).toBe("2 nodes are clean\n");
    expect(exists("lease/heddle-store")).toBe(true);
  });
});
