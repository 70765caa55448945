/** The features of a node name a tenant's entries to that tenant alone. */
import { expect, test } from "vitest";
import { parseIp } from "../../../base/addr/index.ts";
import { systemClock } from "../../../base/clock/index.ts";
import { ownersIn } from "../../../daemon/agent/tenants/tenant-report.ts";
import type { AttachRequest } from "../../../plugins/index.ts";
import { twoTenants } from "../../../test/fixtures/two-tenants.ts";
import { differenceRows } from "../../docker/differences.ts";
import { podmanTenantProblems } from "../../docker/podman/podman-rows.ts";
import type { ContainerFacts } from "../../docker/registrar/facts.ts";
import { containerProblems } from "../../docker/tenant-problems.ts";
import { EgressReport } from "../../egress-names/egress-report.ts";
import { tenantPortConflicts } from "../../host-ports/port-conflicts.ts";
import { failingPeers } from "../../peers/agent/gateway-words.ts";

const owners = ownersIn(twoTenants);
const addresses = { physics: "10.60.0.5", genomics: "10.61.0.5", default: "10.9.0.5" } as const;

function container(name: string, network: keyof typeof addresses, more: object = {}): ContainerFacts {
  const attachments = [{ network, addresses: [addresses[network]], names: [] }];
  return { name, image: "web", labels: {}, environment: {}, published: [], attachments, ...more } as never;
}

function ofDocker(containers: readonly ContainerFacts[]) {
  const no = () => false;
  return containerProblems(owners, containers, false, (own) =>
    differenceRows(own, {
      engine: { dockerVersion: "29.1.0" },
      spansHosts: () => true,
      published: () => [],
      elsewhere: () => [],
      undiverted: () => [],
      hiddenAt: () => undefined,
      optionsOf: () => ({}),
      hasPublicIpv6: no,
      isEngineDns: no,
      isUnnamed: no,
      interfacesOf: () => undefined,
    }),
  );
}

test("a difference of Docker names only the tenant's containers", () => {
  const more = { hasHostGateway: true };
  expect(
    ofDocker([container("a", "physics", more), container("b", "default", more), container("c", "genomics")]),
  ).toMatchObject([
    { tenant: "physics", code: "docker-difference", summary: expect.stringMatching(/host: a$/) },
  ]);
});

test("the operator's Traefik decides about a tenant's labels, and that of another tenant does not", () => {
  const web = container("web", "physics", {
    labels: { "traefik.enable": "true", "traefik.http.routers.a.rule": "Host(`a`)" },
  });
  const alone = ofDocker([web]);
  expect(alone).toMatchObject([
    {
      tenant: "physics",
      code: "traefik-labels-unused",
      fix: expect.stringMatching(/^ask the operator to add/),
    },
  ]);
  expect(ofDocker([web, container("proxy", "genomics", { image: "traefik" })])).toEqual(alone);
  expect(ofDocker([web, container("proxy", "default", { image: "traefik" })])).toMatchObject([
    { tenant: "physics", fix: expect.stringMatching(/^add the label/) },
  ]);
});

test("podman's containers are examined with the policies of their tenant", () => {
  const request = (containerId: string, network: string, podman?: object) =>
    ({
      containerId,
      network,
      origin: { plugin: "podman" },
      labels: { K8S_POD_NAME: containerId },
      podman,
    }) as unknown as AttachRequest;
  const requests = [
    request("a", "physics"),
    request("b", "genomics"),
    request("c", "physics", { ownDns: [] }),
    request("d", "default", { ownDns: [] }),
  ];
  expect(
    podmanTenantProblems(owners, { requests, policies: [{ network: "physics" }] as never, services: 0 }),
  ).toMatchObject([
    {
      tenant: "physics",
      code: "podman-labels-unknown",
      summary: expect.stringContaining("labels of a, which"),
    },
    { tenant: "physics", code: "podman-names", summary: expect.stringMatching(/servers of c$/) },
  ]);
});

test("a port with two owners does not name the other one", () => {
  const port = { protocol: "tcp", hostPort: 80, ip: parseIp(addresses.physics), port: 80 } as const;
  const listeners = [{ protocol: "tcp", ip: parseIp("0.0.0.0"), port: 80, program: "nginx" }] as const;
  const containers = [container("web", "physics")];
  expect(
    tenantPortConflicts(owners, { ofDocker: [port], ofOthers: [], endpoints: [], containers, listeners }),
  ).toEqual([{ tenant: "physics", code: "port-published-twice", entry: "80/tcp of container web" }]);
});

test("a gateway names the peers that fail", () => {
  const peers = ["physics", "genomics"].map((network) => ({
    id: network,
    spec: { name: `${network}-a`, network },
  }));
  expect(failingPeers(owners, { peers } as never, { failures: { physics: "no route" } } as never)).toEqual([
    { tenant: "physics", code: "peers-failing", entry: "physics-a" },
  ]);
});

test("a later loss of an address of another owner does not replace that of a tenant", () => {
  const report = new EgressReport(systemClock);
  const lookup = { name: "a.example.org" } as never;
  report.noteMishap("container", "web", lookup, "physics");
  report.noteMishap("container", "other", lookup);
  report.noteMishap("inside", "db", lookup, "genomics");
  expect(report.tenantProblems()).toEqual([
    { tenant: "physics", code: "egress-names-failing", entry: "a.example.org for web" },
  ]);
});
