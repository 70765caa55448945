import { expect, test } from "vitest";
import { parseIp } from "../../../base/addr/index.ts";
import { describeFault } from "../../../base/errors/index.ts";
import { twoTenants } from "../../../test/fixtures/tenancy.ts";
import type { ContainerFacts } from "./facts.ts";
import { planContainer } from "./plan.ts";
import { initialState, step } from "./step.ts";

const addresses = { physics: "10.60.0.5", genomics: "10.61.0.5", shared: "10.9.0.5" };
type Network = keyof typeof addresses;

const options = {
  node: "n1",
  nodeAddress: parseIp("192.0.2.1"),
  engineId: "engine",
  servicesMax: 32,
  containersMax: 8,
  copiesTraefikLabels: true,
  checkAccess: { scopeOf: () => "any" as const },
  known: { networks: new Set(Object.keys(addresses)), tenancy: twoTenants() },
};

function container(networks: readonly Network[], labels: Record<string, string>): ContainerFacts {
  return {
    id: "c0ffee",
    name: "web",
    image: "nginx",
    paused: false,
    startedMs: 1,
    pid: 1,
    stopSignal: 15,
    labels,
    environment: {},
    exposed: [{ number: 80, protocol: "tcp" }],
    published: [{ number: 80, protocol: "tcp", hostAddress: "", hostPort: 8080 }],
    onHostNetwork: false,
    attachments: networks.map((network) => ({
      network,
      addresses: [parseIp(addresses[network])],
      names: [],
    })),
  };
}

function plan(
  networks: readonly Network[],
  labels: Record<string, string>,
  more: Partial<ContainerFacts> = {},
) {
  const { registrations, problems } = planContainer({ ...container(networks, labels), ...more }, options);
  return {
    services: registrations.map(({ definition }) => definition),
    problem: problems.map(describeFault).join(),
  };
}

test.each([
  { "heddle.service": "db", "heddle.id": "main" },
  { SERVICE_NAME: "db", SERVICE_ID: "main" },
])("equal labels give each tenant a service and an ID of its own: %o", (labels) => {
  for (const tenant of ["physics", "genomics"] as const)
    expect(plan([tenant], labels).services).toMatchObject([
      { name: `${tenant}-db`, id: `${tenant}-main`, address: addresses[tenant] },
    ]);
});

test("a tenant's service has no address in a shared network, and fails over within the tenant", () => {
  const labels = { "heddle.service": "genomics-db", "heddle.meta.heddle-failover": "dc2, v2.standby@dc3" };
  const { services } = plan(["shared", "physics"], labels);
  expect(services).toMatchObject([
    { name: "physics-genomics-db", meta: { "heddle-failover": "dc2, v2.physics-standby@dc3" } },
  ]);
  expect(JSON.stringify(services)).not.toContain(addresses.shared);
});

test.each<[string, Network[], Record<string, string>, Partial<ContainerFacts>?]>([
  ["belong to tenant physics", ["shared"], { "heddle.service": "Physics-db" }],
  ["belong to tenant physics", [], { "heddle.id": "physics-db" }],
  ["two tenants", ["physics", "genomics"], {}],
  ["no address in this network", ["physics", "shared"], { "heddle.network": "shared" }],
  ["lost its address", [], {}, { otherAddresses: [parseIp(addresses.physics)] }],
  ["may run none", ["physics"], { "heddle.check.script": "true" }],
  ["no address or published port", ["physics"], { "heddle.check.tcp": "10.61.0.5:80" }],
])("refuses with '%s' in %j", (why, networks, labels, more) => {
  expect(plan(networks, { "heddle.service": "db", ...labels }, more)).toEqual({
    services: [],
    problem: expect.stringContaining(why),
  });
});

test.each([
  ["physics", "physics-db"],
  ["shared", "db"],
] as const)(
  "a refused connection to another tenant leaves a container of %s its service",
  (network, name) => {
    const refused = { otherAddresses: [parseIp(addresses.genomics)] };
    expect(plan([network], { "heddle.service": "db" }, refused).services).toMatchObject([{ name }]);
  },
);

test("a tenant's container on Docker's bridge is reported, and no check connects to it there", () => {
  const labels = { "heddle.service": "db", "heddle.check.tcp": "172.17.0.2:80" };
  const { services, problem } = plan(["physics"], labels, { otherAddresses: [parseIp("172.17.0.2")] });
  expect(problem).toContain("also has the address 172.17.0.2, outside of its tenant");
  expect(services).toEqual([]);
});

test("no label makes a service appear under another name in the agent's API", () => {
  const { services } = plan(["physics"], {
    "heddle.service": "db",
    "heddle.meta.heddle-plain-name": "vault",
  });
  expect(services[0]?.meta).not.toHaveProperty("heddle-plain-name");
});

test("the default names for Traefik have the tenant's prefix", () => {
  const compose = { "com.docker.compose.project": "app", "com.docker.compose.service": "web" };
  const { services } = plan(["physics"], { "traefik.enable": "true", ...compose });
  expect(services.map(({ name }) => name)).toEqual(["physics-app-web", "physics-web-app"]);
  for (const { name, tags } of services)
    expect(tags).toContain(`traefik.http.services.${name}.loadbalancer.server.port=80`);
});

test("a service waits until the node knows its network", () => {
  const facts = container(["physics"], { "heddle.service": "db" });
  const known = { networks: new Set<string>(), tenancy: twoTenants([]) };
  const early = step(initialState, { kind: "inspected", id: facts.id, facts }, { ...options, known });
  expect(early.effects).toEqual([]);
  expect(step(early.state, { kind: "replanned" }, options).effects).toMatchObject([
    { registration: { definition: { name: "physics-db" } } },
  ]);
});
