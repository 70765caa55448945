import { expect, test } from "vitest";
import type { AttachRequest } from "../../../plugins/index.ts";
import { policyOf } from "../../../policy/policy-of.ts";
import { readPolicies } from "../../../policy/read-policies.ts";
import { type PodmanFacts, podmanRows } from "./podman-rows.ts";

const text = `
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: { name: database, namespace: shop }
spec: { podSelector: { matchLabels: { app: db } } }
`;
const policies = readPolicies([{ name: "policy.yaml", text }]).policies.map(policyOf);

function request(name: string, podman?: AttachRequest["podman"]): AttachRequest {
  return {
    containerId: name,
    ifname: "eth0",
    network: "shop",
    origin: { plugin: "podman", name: "shop" },
    form: { kind: "addresses" },
    addresses: [],
    labels: { K8S_POD_NAME: name },
    ...(podman && { podman }),
  };
}

const summaries = (facts: Partial<PodmanFacts>) =>
  podmanRows({ requests: [], policies, services: 0, ...facts })[0]?.problems?.map(({ summary }) => summary);

test("a node without containers of podman has no row", () => {
  expect(podmanRows({ requests: [], policies, services: 0 })).toEqual([]);
});

test("containers of an earlier release are a problem only while a policy exists", () => {
  const requests = [request("old"), request("new", { labels: {} })];
  expect(summaries({ requests })).toEqual([expect.stringContaining("ignore the labels of old, which")]);
  expect(summaries({ requests, policies: [] })).toBeUndefined();
});

test("without the socket, a pod is a problem only in a network with a policy", () => {
  const registrar = { engine: "absent", problems: [] } as const;
  const requests = [request("pair", { labels: {}, isPod: true })];
  expect(summaries({ requests, registrar })).toEqual([expect.stringContaining("of the containers in pair")]);
  expect(summaries({ requests, registrar, policies: [] })).toBeUndefined();
});

test("services are reported as outdated when the socket is lost", () => {
  const registrar = { engine: "lost", problems: [] } as const;
  expect(summaries({ services: 1, registrar })).toEqual([expect.stringContaining("may be outdated")]);
});
