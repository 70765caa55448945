import { expect, test } from "vitest";
import { parseIp } from "../../../base/addr/index.ts";
import type { ContainerFacts } from "./facts.ts";
import { planContainer } from "./plan.ts";

const compose = { "com.docker.compose.project": "shop", "com.docker.compose.service": "web" };
const enabled = { ...compose, "traefik.enable": "true" };

function plan(
  labels: Record<string, string>,
  more: Partial<ContainerFacts> = {},
  copiesTraefikLabels = true,
) {
  const facts: ContainerFacts = {
    id: "c0ffee".repeat(8),
    name: "front",
    image: "nginx",
    paused: false,
    startedMs: 1,
    pid: 1,
    stopSignal: 15,
    labels,
    environment: {},
    published: [],
    onHostNetwork: false,
    exposed: [{ number: 80, protocol: "tcp" }],
    attachments: [{ network: "shop", addresses: [parseIp("10.1.0.5")], names: [] }],
    ...more,
  };
  const options = {
    node: "n1",
    nodeAddress: parseIp("192.0.2.1"),
    engineId: "e",
    servicesMax: 9,
    copiesTraefikLabels,
    isInternal: (network: string) => network === "back",
  };
  const { registrations, problems } = planContainer(facts, options);
  return { services: registrations.map(({ definition }) => definition), problems };
}

test("a container becomes PROJECT-SERVICE, with the port of its label, its labels as tags, and a check", () => {
  const port = "traefik.http.services.web.loadbalancer.server.port";
  expect(plan({ ...enabled, [port]: "8000", other: "1" }).services).toMatchObject([
    {
      name: "shop-web",
      port: 8000,
      tags: ["traefik.enable=true", `${port}=8000`],
      checks: [{ status: "passing" }],
    },
  ]);
});

test("without Compose and a port label, it has its own name and its exposed port", () => {
  expect(plan({ "traefik.enable": "True" }).services).toMatchObject([
    { name: "front", port: 80, tags: ["traefik.enable=true"] },
  ]);
});

test("nothing is published without the option, without traefik.enable, or with heddle.ignore", () => {
  const plans = [
    plan(enabled, {}, false),
    plan({ ...enabled, "traefik.enable": "false" }),
    plan({ ...enabled, "heddle.ignore": "true" }),
  ];
  expect(plans.flatMap(({ services }) => services)).toEqual([]);
});

test("Heddle's own labels and a HEALTHCHECK take precedence", () => {
  const { services } = plan(
    { ...enabled, "heddle.service": "site", "heddle.tags": "v2" },
    { health: { status: "starting", output: "" } },
  );
  expect(services).toMatchObject([
    {
      name: "site",
      tags: ["v2", "traefik.enable=true"],
      checks: [{ name: "Docker HEALTHCHECK" }, { name: "Container runs at 10.1.0.5:80" }],
    },
  ]);
});

test("references to the provider docker follow, and other values stay as they are", () => {
  const labels = {
    "traefik.http.middlewares.auth.basicauth.users": "me@docker,you:$2y$x",
    "traefik.http.routers.web.middlewares": "auth@docker, zip@file,last@docker",
  };
  expect(plan({ ...enabled, ...labels }).services[0]?.tags?.slice(1)).toEqual([
    "traefik.http.middlewares.auth.basicauth.users=me@docker,you:$2y$x",
    "traefik.http.routers.web.middlewares=auth@consulcatalog, zip@file,last@consulcatalog",
  ]);
});

test("a container that Traefik could not reach is reported", () => {
  expect(plan(enabled, { attachments: [] }).problems).toEqual([
    expect.stringContaining("connect it to a Heddle network"),
  ]);
});

const attached = (network: string, last: number, names: string[] = []) => ({
  network,
  dockerNetwork: `my-${network}`,
  addresses: [parseIp(`10.1.0.${last}`)],
  names,
});

test("the address is in the network of Traefik's label, and never in an internal one", () => {
  const attachments = [attached("back", 1), attached("shop", 2), attached("proxy", 3)];
  const addressWith = (network: string) =>
    plan({ ...enabled, "traefik.docker.network": network }, { attachments }).services[0]?.address;
  expect(["my-proxy", "my-back", "unknown"].map(addressWith)).toEqual(["10.1.0.3", "10.1.0.2", "10.1.0.2"]);
  expect(plan(enabled, { attachments: [attached("back", 1)] }).problems.join()).toContain("internal network");
});

test("a container without a port is reported", () => {
  expect(plan(enabled, { exposed: [] }).problems.join()).toContain("it exposes no port");
});

test("the label of a published port names the host's port", () => {
  const port = "traefik.http.services.web.loadbalancer.server.port";
  const published = [{ number: 80, protocol: "tcp", hostAddress: "", hostPort: 8088 }] as const;
  expect(plan({ ...enabled, [port]: "80" }, { attachments: [], published }).services).toMatchObject([
    { port: 8088, tags: ["traefik.enable=true", `${port}=8088`] },
  ]);
});

test("the container's own name in the address of forwardauth becomes one that a host can look up", () => {
  const key = "traefik.http.middlewares.login.forwardauth.address";
  const tagOf = (url: string) =>
    plan({ ...enabled, [key]: url }, { attachments: [attached("shop", 2, ["login"])] }).services[0]
      ?.tags?.[1];
  expect(tagOf("http://login:9091/api?rd=http://login/")).toBe(
    `${key}=http://login.shop.docker.heddle:9091/api?rd=http://login/`,
  );
  expect(tagOf("http://login.example.org/")).toBe(`${key}=http://login.example.org/`);
  expect(tagOf("http://other/")).toBe(`${key}=http://other/`);
});
