import { expect, test } from "vitest";
import { parseIp } from "../../../base/addr/index.ts";
import { describeFault } from "../../../base/errors/index.ts";
import { wordsOf } from "../../../base/problems/index.ts";
import { unroutedContainers } from "./docker-provider.ts";
import type { ContainerFacts } from "./facts.ts";
import { planContainer } from "./plan.ts";

const compose = { "com.docker.compose.project": "shop", "com.docker.compose.service": "web" };
const enabled = { ...compose, "traefik.enable": "true" };

const router = { "traefik.http.routers.web.rule": "Host(`a`)" };
const portOf = (service: string, protocol = "http") =>
  `traefik.${protocol}.services.${service}.loadbalancer.server.port`;
const tcp = (number: number) => ({ number, protocol: "tcp" as const });

function container(labels: Record<string, string>, more: Partial<ContainerFacts> = {}): ContainerFacts {
  return {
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
    exposed: [tcp(80)],
    attachments: [{ network: "shop", addresses: [parseIp("10.1.0.5")], names: [] }],
    ...more,
  };
}

function plan(
  labels: Record<string, string>,
  more: Partial<ContainerFacts> = {},
  copiesTraefikLabels = true,
) {
  const options = {
    node: "n1",
    nodeAddress: parseIp("192.0.2.1"),
    engineId: "e",
    servicesMax: 9,
    copiesTraefikLabels,
    isInternal: (network: string) => network === "back",
  };
  const { registrations, problems } = planContainer(container(labels, more), options);
  const services = registrations.flatMap(({ kind, definition }) => (kind === "service" ? definition : []));
  const routing = services.map(({ tags = [] }) =>
    tags.filter((tag) => /^traefik\.(http|tcp|udp)\./.test(tag)),
  );
  return { services, routing, problems: problems.map(describeFault) };
}

test("a container becomes PROJECT-SERVICE, with the port of its label, its labels as tags, and a check", () => {
  const port = "traefik.http.services.web.loadbalancer.server.port";
  expect(plan({ ...enabled, ...router, [port]: "8000", other: "1" }).services).toMatchObject([
    {
      name: "shop-web",
      port: 8000,
      tags: [
        "traefik.enable=true",
        "traefik.http.routers.web.rule=Host(`a`)",
        `${port}=8000`,
        "traefik.com.docker.compose.project=shop",
        "traefik.com.docker.compose.service=web",
        "traefik.container=front",
      ],
      checks: [{ status: "passing" }],
    },
  ]);
});

test("without Compose and a port label, it has its own name and its exposed port", () => {
  expect(plan({ "traefik.enable": "True" }).services).toMatchObject([
    {
      name: "front",
      port: 80,
      tags: ["traefik.enable=true", `${portOf("front")}=80`, "traefik.container=front"],
    },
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
    { ...enabled, ...router, "heddle.service": "site", "heddle.tags": "v2" },
    { health: { status: "starting", output: "" } },
  );
  expect(services).toMatchObject([
    {
      name: "site",
      tags: expect.arrayContaining(["v2", "traefik.enable=true"]),
      checks: [{ name: "Docker HEALTHCHECK" }, { name: "Container runs at 10.1.0.5:80" }],
    },
  ]);
});

test("references to the provider docker follow, and other values stay as they are", () => {
  const labels = {
    "traefik.http.middlewares.auth.basicauth.users": "me@docker,you:$2y$x",
    "traefik.http.routers.web.middlewares": "auth@docker, zip@file,last@docker",
  };
  expect(plan({ ...enabled, ...labels }).routing[0]?.slice(0, 2)).toEqual([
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
  expect(
    plan({ ...enabled, ...router, [port]: "80" }, { attachments: [], published }).services,
  ).toMatchObject([{ port: 8088, tags: expect.arrayContaining([`${port}=8088`]) }]);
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

test("the default service has both providers' names, and routers use that of Heddle", () => {
  expect(plan({ ...enabled, ...router }).routing).toEqual([
    [
      "traefik.http.routers.web.rule=Host(`a`)",
      `${portOf("shop-web")}=80`,
      `${portOf("web-shop")}=80`,
      "traefik.http.routers.web.service=shop-web",
    ],
  ]);
});

test("a router with the default rule exists again on an instance SERVICE-PROJECT, with its middlewares", () => {
  const middlewares = (name: string) => `traefik.http.routers.${name}.middlewares`;
  const { services, routing } = plan({ ...enabled, [middlewares("web")]: "auth", [portOf("web")]: "80" });
  expect(services.map(({ name }) => name)).toEqual(["shop-web", "web-shop"]);
  expect(routing.map((tags) => tags.filter((tag) => tag.includes("routers")))).toEqual([
    [`${middlewares("web")}=auth`],
    [`${middlewares("web-docker")}=auth`],
  ]);
  expect(plan(enabled).routing).toEqual([[`${portOf("shop-web")}=80`], [`${portOf("web-shop")}=80`]]);
});

test("routers in heddle.tags keep the defaults of the catalog provider", () => {
  const tag = "traefik.http.routers.web.rule=Host(`a`)";
  expect(plan({ ...enabled, "heddle.tags": tag }).routing).toEqual([[tag]]);
});

test("a service without a port gets the lowest exposed one, unless heddle.port names another", () => {
  const labels = { ...enabled, ...router, [portOf("ssh", "tcp")]: "2222" };
  const exposed = [tcp(3000), tcp(2222), tcp(80)];
  expect(plan(labels, { exposed }).routing[0]).toContain(`${portOf("web-shop")}=80`);
  expect(plan({ ...labels, "heddle.port": "3000" }, { exposed }).routing[0]).toContain(
    `${portOf("web-shop")}=3000`,
  );
});

test("a further port that other hosts cannot reach is reported, and never becomes a port of the host", () => {
  const published = [
    { ...tcp(80), hostAddress: "", hostPort: 8088 },
    { ...tcp(81), hostAddress: "127.0.0.1", hostPort: 8089, isHostOnly: true as const },
  ];
  const ports = { [portOf("a")]: "80", [portOf("b")]: "81", [portOf("ssh", "tcp")]: "22" };
  const { routing, problems } = plan({ ...enabled, ...ports }, { attachments: [], published });
  expect(routing).toEqual([[`${portOf("a")}=8088`, `${portOf("b")}=0`, `${portOf("ssh", "tcp")}=0`]]);
  expect(problems).toEqual([expect.stringContaining("port 81"), expect.stringContaining("port 22")]);
});

test("a service with a URL needs no port, and the container's own loopback is refused", () => {
  const labels = (url: string) => ({
    ...enabled,
    ...router,
    "traefik.http.services.s.loadbalancer.server.url": url,
  });
  expect(plan(labels("http://192.0.2.9"), { attachments: [], exposed: [] })).toMatchObject({
    services: [{ port: 0 }],
    problems: [],
  });
  expect(plan(labels("http://127.0.0.1:8123"), { attachments: [], onHostNetwork: true })).toMatchObject({
    services: [],
    problems: [expect.stringContaining("loopback")],
  });
  expect(
    plan(labels("http://localhost:8123"), { portSettings: [{ port: "80/tcp", hostPorts: "8123" }] }).services,
  ).toEqual([]);
  expect(
    plan(labels("http://localhost:8123"), { portSettings: [{ port: "80/tcp", hostPorts: "8124" }] }).problems,
  ).toEqual([]);
});

test("a key that begins with a capital is not lost", () => {
  expect(plan({ ...enabled, "Traefik.http.routers.web.middlewares": "auth" }).routing[0]).toContain(
    "traefik.http.routers.web.middlewares=auth",
  );
});

test("a container in the network of another has that address, until the other starts again", () => {
  const shared = (startedMs: number) =>
    plan(
      { ...enabled, ...router },
      { attachments: [], sharesNetworkOf: "vpn", networkOwner: container({}, { startedMs }) },
    );
  expect(shared(0).services).toMatchObject([{ address: "10.1.0.5", port: 80 }]);
  expect(shared(2)).toMatchObject({ services: [], problems: [expect.stringContaining("restart it after")] });
});

test.each([
  ["no Traefik", { image: "nginx" }, false, "docker-tags: traefik"],
  ["Traefik in the host's network", { onHostNetwork: true }, false, "docker-tags: traefik"],
  ["Traefik that reads the catalog", { command: ["--providers.consulcatalog.watch"] }, true, undefined],
  ["Traefik in a network", {}, false, "server.port"],
  [
    "Traefik that reads Docker",
    { onHostNetwork: true, command: ["--providers.docker"] },
    true,
    "server.port",
  ],
])("labels that nobody can use are reported beside %s", (_title, proxy, copiesLabels, fix) => {
  const containers = [container(enabled), container({}, { image: "traefik:v3", ...proxy })];
  const problem = unroutedContainers(containers, copiesLabels);
  expect(problem && wordsOf(problem).fix).toEqual(fix && expect.stringContaining(fix));
});

test("all tasks of a Swarm's service define the same routers, which Traefik would otherwise drop", () => {
  const labels = { "traefik.enable": "true", ...router, "com.docker.swarm.service.name": "app_web" };
  const [first, second] = ["app_web.1.abc", "app_web.2.def"].map((name) => plan({}, { name, labels }));
  expect(first?.services.map(({ name }) => name)).toEqual(["app_web"]);
  expect(first?.routing).toEqual(second?.routing);
});
