import { expect, test } from "vitest";
import { tenantLabel } from "../../../base/tenancy/index.ts";
import type { SwarmService } from "./engine-swarm.ts";
import { serviceProblems } from "./service-problems.ts";

const own = new Map([
  ["shop", { name: "shop", labels: {} }],
  ["physics", { name: "physics", labels: { [tenantLabel]: "physics" } }],
]);
const listed = new Set([...own.keys(), "overlay"]);
const catalog = "--providers.consulcatalog.watch=true";

function service(networks: readonly string[], more: Partial<SwarmService>): SwarmService {
  const plain = { id: "1", name: "web", version: 1, isUpdating: false, isBalanced: true, image: "web" };
  const joined = networks.map((id) => ({ id, aliases: [] }));
  return { ...plain, labels: {}, containerLabels: {}, settings: [], networks: joined, ...more };
}

test.each([
  { of: ["shop"], proxy: ["shop"], settings: ["--providers.swarm"], kind: "swarm" },
  { of: ["shop"], proxy: ["overlay"], settings: [catalog], kind: "swarm" },
  { of: ["shop"], proxy: ["host"], settings: ["--providers.swarm"], kind: "swarm" },
  { of: ["shop", "overlay"], proxy: ["overlay"], settings: ["--providers.swarm"], kind: undefined },
  { of: ["shop"], proxy: ["host"], settings: [catalog], kind: undefined },
  { of: ["host"], proxy: ["host"], settings: [catalog], kind: undefined },
  { of: ["overlay"], proxy: ["host"], settings: [catalog], kind: "overlay" },
  { of: ["physics"], proxy: ["host"], settings: [], kind: undefined },
  { of: ["physics"], proxy: ["host"], settings: [catalog, "CONSUL_HTTP_TOKEN="], kind: "token" },
  { of: ["physics"], proxy: ["host"], settings: [catalog, "CONSUL_HTTP_TOKEN=x"], kind: undefined },
])("serviceProblems() reports a Traefik that cannot route: %j", ({ of, proxy, settings, kind }) => {
  const services = [
    service(of, { labels: { "traefik.enable": "true" } }),
    service(proxy, { name: "proxy", image: "traefik:v3", settings }),
  ];
  expect(serviceProblems(services, own, listed)).toMatchObject(
    kind ? [{ facts: { kind, names: ["web"] } }] : [],
  );
});

test("serviceProblems() reports labels that are too large to publish", () => {
  const large = "x".repeat(70_000);
  const problemsOf = (key: string) =>
    serviceProblems([service(["shop"], { labels: { [key]: large } })], own, listed);
  expect(problemsOf("heddle.tags")).toMatchObject([{ code: "configuration-ignored" }]);
  expect(problemsOf("com.docker.stack.image")).toEqual([]);
});
