/** Watches of a real kube-apiserver through its bad days. The tests build on each other. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, afterEach, beforeAll, expect, test, vi } from "vitest";
import { systemClock } from "../../base/clock/index.ts";
import { KubernetesClient } from "../../features/kubernetes/client/client.ts";
import { collectionOf } from "../../features/kubernetes/client/collection.ts";
import { kubeconfigCredentials } from "../../features/kubernetes/client/kubeconfig.ts";
import { kubernetesLimits } from "../../features/kubernetes/client/limits.ts";
import type { KubernetesObject } from "../../features/kubernetes/client/objects/object.ts";
import { Transport } from "../../features/kubernetes/client/transport.ts";
import { ListWatch } from "../../features/kubernetes/client/watch.ts";
import { ApiServer } from "../lab/kubernetes/api-server.ts";

vi.setConfig({ testTimeout: 240_000, hookTimeout: 240_000 });
const soon = { timeout: 90_000 };

const path = "/api/v1/namespaces/default/configmaps";
const brisk = {
  watchRequestMs: 1000,
  watchGraceMs: 1000,
  watchStaleAfterMs: 200,
  watchRetryMaxMs: 500,
  listPageSize: 2,
};
let api: ApiServer;
let admin: KubernetesClient;
const opened: { close(): void }[] = [];

beforeAll(async () => {
  api = await ApiServer.start();
  admin = await KubernetesClient.open({ name: "lab", kubeconfig: api.kubeconfig, clock: systemClock });
});
afterEach(() => {
  for (const each of opened.splice(0)) each.close();
});
afterAll(() => {
  admin?.close();
  return api?.dispose();
});

/** Unlike the administrator's client, curl keeps no connection that a restart could break. */
function create(suite: string, ...names: readonly string[]): void {
  for (const name of names)
    api.request("POST", path, { metadata: { name, labels: { suite } }, data: { value: "1" } });
}

function read({ data }: KubernetesObject): string {
  const { value } = data as { value: string };
  if (value === "bad") throw new Error("bad value");
  return value;
}

async function watched(suite: string, { kubeconfig = api.kubeconfig, limits = brisk as object } = {}) {
  const client = await KubernetesClient.open({ name: "lab", kubeconfig, clock: systemClock, limits });
  opened.push(client);
  const changes: string[] = [];
  const watch = client.watch({
    path,
    labelSelector: `suite=${suite}`,
    read,
    onChange: (all) => changes.push(...all.map(({ key, before, after }) => `${key} ${before} → ${after}`)),
  });
  const names = () => [...watch.items.keys()].map((key) => key.replace("default/", "")).toSorted();
  return {
    watch,
    changes,
    holds: (...expected: readonly string[]) => expect.poll(names, soon).toEqual(expected),
    problem: () => expect.poll(() => client.watchStates()[0]?.problem ?? "none", soon),
  };
}

test("a watch lists in pages, reports only changes of what it keeps, and names an unreadable object", async () => {
  create("plain", "a", "b", "c");
  const { watch, changes, holds, problem } = await watched("plain");
  expect(watch.synced).toBe(false);
  await holds("a", "b", "c");
  changes.length = 0;
  await admin.request("PATCH", `${path}/a`, { data: { other: "ignored" } });
  await admin.request("PATCH", `${path}/a`, { data: { value: "2" } });
  await admin.request("DELETE", `${path}/b`);
  await admin.request("PATCH", `${path}/c`, { data: { value: "bad" } });
  await problem().toMatch("cannot read configmaps default/c (bad value)");
  expect(changes).toEqual(["default/a 1 → 2", "default/b 1 → undefined", "default/c 1 → undefined"]);
  await admin.request("DELETE", `${path}/c`);
  await problem().toBe("none");
});

test("requests fail with a code", async () => {
  const code = (request: Promise<unknown>) => request.catch((error: { code: string }) => error.code);
  expect(await code(admin.request("GET", `${path}/absent`))).toBe("KUBERNETES_NOT_FOUND");
  expect(await code(admin.request("POST", path, { metadata: { name: "a" } }))).toBe("KUBERNETES_CONFLICT");
  expect(await code(admin.request("POST", path, { metadata: { name: "A" } }))).toBe(
    "KUBERNETES_REQUEST_FAILED",
  );
});

test("a server whose certificate has another name is not trusted", async () => {
  const credentials = kubeconfigCredentials("lab", api.kubeconfig)();
  const transport = new Transport(() => ({ ...credentials, serverName: "other" }), kubernetesLimits);
  opened.push(transport);
  const { signal } = new AbortController();
  await expect(
    transport.json({ action: "list", method: "GET", path, timeoutMs: 60_000, signal }),
  ).rejects.toThrow("is not trusted");
});

test("a watch names a missing permission and a rejected token, and takes up a replaced one", async () => {
  const tokenFile = join(api.directory, "token");
  api.request("POST", "/api/v1/namespaces/default/serviceaccounts", { metadata: { name: "reader" } });
  writeFileSync(tokenFile, api.token("default", "reader"));
  const kubeconfig = api.authority.kubeconfig("rotating", api.url, { tokenFile });
  const { holds, problem } = await watched("tokens", { kubeconfig });
  await problem().toMatch(/cannot list resource "configmaps".*; grant this permission$/);
  api.request("POST", "/apis/rbac.authorization.k8s.io/v1/clusterrolebindings", {
    metadata: { name: "reader" },
    roleRef: { kind: "ClusterRole", name: "cluster-admin" },
    subjects: [{ kind: "ServiceAccount", name: "reader", namespace: "default" }],
  });
  await problem().toBe("none");
  writeFileSync(tokenFile, "expired");
  await problem().toMatch("rejects the token");
  create("tokens", "during-rotation");
  writeFileSync(tokenFile, api.token("default", "reader"));
  await holds("during-rotation");
  await problem().toBe("none");
});

test("a watch notices a silent API server, and keeps its objects", async () => {
  create("silence", "before-silence");
  const { holds, problem } = await watched("silence");
  await holds("before-silence");
  api.signal("SIGSTOP");
  await problem()
    .toMatch(/^not updated for .*did not respond/)
    .finally(() => api.signal("SIGCONT"));
  create("silence", "later");
  await holds("before-silence", "later");
  await problem().toBe("none");
});

test("a watch finds the changes after a restart, and after a restore has taken versions back", async () => {
  create("restore", "kept", "undeleted");
  const snapshot = api.saveSnapshot();
  // No request ends during the test, so only the interruption can cause the list.
  const limits = { ...brisk, watchRequestMs: 600_000 };
  const { watch, changes, holds, problem } = await watched("restore", { limits });
  await holds("kept", "undeleted");
  await api.stop();
  await problem().toMatch(/^not updated for .*is unreachable/);
  expect([watch.synced, watch.current, watch.items.size]).toEqual([true, false, 2]);
  await api.resume();
  api.request("DELETE", `${path}/undeleted`);
  create("restore", "lost-1", "lost-2");
  await holds("kept", "lost-1", "lost-2");
  await api.restore(snapshot);
  create("restore", "new");
  await holds("kept", "new", "undeleted");
  await problem().toBe("none");
  expect(changes.filter((change) => change.includes("kept"))).toEqual(["default/kept undefined → 1"]);
});

test("a watch lists again after 410, which is no failure", async () => {
  const transport = new Transport(kubeconfigCredentials("lab", api.kubeconfig), kubernetesLimits);
  const real = collectionOf(transport, { path, labelSelector: "suite=restore" }, kubernetesLimits);
  const list = vi.fn(real.list).mockResolvedValueOnce("1");
  const events = vi.fn(real.events);
  const onFailure = vi.fn();
  const context = {
    clock: systemClock,
    limits: kubernetesLimits,
    onFailure,
    onStop: () => transport.close(),
  };
  const watch = new ListWatch({ path, read }, { ...context, collection: { ...real, list, events } });
  opened.push({ close: () => watch.stop() });
  await expect.poll(() => watch.items.size, soon).toBe(3);
  expect(events.mock.settledResults[0]).toMatchObject({ value: { details: { status: 410 } } });
  expect(onFailure).not.toHaveBeenCalled();
});

test("a watch follows an etcd that was restored under a running API server, and asks for its restart", async () => {
  create("frozen", "old");
  const snapshot = api.saveSnapshot();
  const { changes, holds, problem } = await watched("frozen", { limits: { ...brisk, watchGraceMs: 60_000 } });
  // More revisions than the API server writes by itself during the test.
  for (let value = 0; value < 200; value++)
    await admin.request("PATCH", `${path}/a`, { data: { value: `${value}` } });
  create("frozen", "undone");
  await holds("old", "undone");
  await api.restore(snapshot, { etcdOnly: true });
  await problem().toMatch("etcd was restored under a running API server");
  await holds("old");
  changes.length = 0;
  create("frozen", "recent");
  await holds("old", "recent");
  expect(changes).toEqual(["default/recent undefined → 1"]);
});
