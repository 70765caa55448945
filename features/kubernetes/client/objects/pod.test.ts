import { expect, test } from "vitest";
import { readPod } from "./pod.ts";

const metadata = { name: "web-0", namespace: "shop", uid: "u", resourceVersion: "1", labels: { app: "web" } };

test("readPod() keeps the addresses, the readiness, and the named ports of containers and sidecars", () => {
  const spec = {
    containers: [{ ports: [{ name: "http", containerPort: 80 }, { containerPort: 81 }] }],
    initContainers: [
      { ports: [{ name: "setup", containerPort: 1 }] },
      { restartPolicy: "Always", ports: [{ name: "dns", containerPort: 53, protocol: "UDP" }] },
    ],
  };
  const status = {
    podIPs: [{ ip: "10.244.0.2" }, { ip: "fd00::2" }],
    conditions: [{ type: "Ready", status: "True" }],
  };
  expect(readPod({ metadata, spec, status })).toMatchObject({
    labels: { app: "web" },
    addresses: ["10.244.0.2", "fd00::2"],
    isReady: true,
    namedPorts: [
      { name: "http", protocol: "TCP", port: 80 },
      { name: "dns", protocol: "UDP", port: 53 },
    ],
  });
});

test("readPod() accepts a pod without a status, and names a field that it cannot read", () => {
  expect(readPod({ metadata, spec: {} })).toMatchObject({
    addresses: [],
    isReady: false,
    hostNetwork: false,
  });
  expect(() => readPod({ metadata, spec: { hostNetwork: "yes" } })).toThrow("field spec.hostNetwork");
});
