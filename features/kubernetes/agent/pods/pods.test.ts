import { expect, test, vi } from "vitest";
import { Listeners } from "../../../../base/listeners/index.ts";
import type { AttachRequest, Endpoint } from "../../../../plugins/index.ts";
import type { Labels } from "../../client/objects/object.ts";
import type { Pod } from "../../client/objects/pod.ts";
import type { Change } from "../../client/watch.ts";
import { unwatchedPods } from "./part.ts";
import { podReference } from "./pod-reference.ts";
import { watchedPods } from "./watched-pods.ts";

const args = (namespace: string, name: string, uid?: string) => ({
  K8S_POD_NAMESPACE: namespace,
  K8S_POD_NAME: name,
  ...(uid !== undefined && { K8S_POD_UID: uid }),
});

function request(
  labels: Labels,
  netns = "/run/netns/cni-1",
  plugin: "cni" | "podman" = "cni",
): AttachRequest {
  const form = { kind: "interface", netns } as const;
  return {
    containerId: "c",
    ifname: "eth0",
    network: "pods",
    origin: { plugin, name: "pods" },
    form,
    addresses: [],
    labels,
  };
}

function copy<T>() {
  const items = new Map<string, T>();
  const listeners = new Listeners<[readonly Change<T>[]]>();
  const set = (key: string, after: T) => {
    const before = items.get(key);
    items.set(key, after);
    listeners.notify([{ key, before, after }]);
  };
  return { items, set, onChange: listeners.add.bind(listeners) };
}

const web: Pod = {
  namespace: "shop",
  name: "web-0",
  uid: "1",
  labels: { app: "web" },
  addresses: [],
  namedPorts: [{ name: "http", protocol: "TCP", port: 8080 }],
  isReady: false,
  isTerminating: false,
  isFinished: false,
  hostNetwork: false,
};

function watched(pod = web) {
  const pods = copy<Pod>();
  const namespaces = copy<Labels>();
  pods.set("shop/web-0", pod);
  namespaces.set("shop", { stage: "live" });
  const source = watchedPods({ name: "prod", pods, namespaces });
  return { namespaces, source, podOf: (uid?: string) => source.podOf(request(args("shop", "web-0", uid))) };
}

test("podOf() returns the labels of a pod and of its namespace, and its named ports", () => {
  expect(watched().podOf("1")).toEqual({
    cluster: "prod",
    namespace: "shop",
    name: "web-0",
    labels: { app: "web" },
    namespaceLabels: { stage: "live" },
    namedPorts: [{ name: "http", protocol: "tcp", port: 8080 }],
  });
});

test("podOf() does not give a new pod the labels of an old one of its name", () => {
  expect(watched().podOf("2")).toBe("unknown");
});

test("podOf() finds a static pod by kubelet's UID, and a pod without a UID by its name", () => {
  expect(watched({ ...web, staticUid: "hash" }).podOf("hash")).toMatchObject({ name: "web-0" });
  expect(watched().podOf()).toMatchObject({ name: "web-0" });
});

test("podOf() needs the namespace, and returns the same object until that changes", () => {
  const { namespaces, podOf } = watched();
  expect(podOf("1")).toBe(podOf("1"));
  namespaces.set("shop", {});
  expect(podOf("1")).toHaveProperty("namespaceLabels", {});
  namespaces.items.clear();
  expect(podOf("1")).toBe("unknown");
});

test("a namespace without pods on this node causes no work", () => {
  const { namespaces, source } = watched();
  const onChange = vi.fn();
  source.start(onChange);
  namespaces.set("other", {});
  expect(onChange).not.toHaveBeenCalled();
  namespaces.set("shop", {});
  expect(onChange).toHaveBeenCalledOnce();
});

const others: readonly [string, AttachRequest][] = [
  ["podman 3", request(args("web", "web"))],
  ["podman 4", request({ K8S_POD_NAME: "web" })],
  ["podman 5 with options", request(args("shop", "web", "1"), "/run/netns/1", "podman")],
  ["a job of Nomad", request({ ...args("shop", "web", "1"), NOMAD_ALLOC_ID: "a" })],
];

test.each(others)("a container of %s is no pod, and causes no row", (_name, other) => {
  expect(podReference(other)).toBeUndefined();
  expect(unwatchedPods([{ phase: "attaching", request: other, createdAtMs: 0 }], true)).toEqual([]);
});

test("a pod may have the name of its namespace", () => {
  expect(podReference(request(args("web", "web", "1")))).toEqual({ key: "web/web", uid: "1" });
  expect(podReference(request(args("web", "web"), "/proc/7/ns/net"))).toEqual({ key: "web/web" });
});

test("pods without --kubernetes are a fault only if the fabric has policies of Kubernetes", () => {
  const pods: Endpoint[] = [
    { phase: "attaching", request: request(args("shop", "web-0", "1")), createdAtMs: 0 },
  ];
  const summary = expect.stringContaining("does not enforce Kubernetes' NetworkPolicy for 1 pod");
  expect(unwatchedPods(pods, false)).toMatchObject([{ state: "ok", summary }]);
  expect(unwatchedPods(pods, true)).toMatchObject([{ state: "degraded", summary }]);
});
