/** Containers of Docker and podman under network policies and tenants: each probe is a new connection that a web server answers. */
import { randomUUID } from "node:crypto";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import type { Tenant } from "../../features/index.ts";
import { greeting } from "../lab/busybox-root.ts";
import { type Finished, waitFor } from "../lab/command.ts";
import { Engine, image } from "../lab/engine.ts";
import type { Host } from "../lab/host.ts";
import { Lab } from "../lab/lab.ts";
import { OutsideNames, outsideDns, outsideGreeting, outsideServer } from "../lab/outside-names.ts";
import { Podman } from "../lab/podman.ts";
import { programs } from "../lab/programs.ts";
import { TestCluster } from "../lab/test-cluster.ts";
import { expectOnlyOwn, letEverybodyReadNames, twins } from "../lab/twin-tenants.ts";

let cluster: TestCluster;
let h1: Host;
let h2: Host;
let engine: Engine;
let podman: Podman;

beforeAll(async () => {
  // Tenants need ACLs. The commands and requests of the laboratory send the token of this variable.
  const token = randomUUID();
  process.env["HEDDLE_TOKEN"] = token;
  const lab = new Lab();
  const tokenFile = join(lab.directory, "token");
  writeFileSync(tokenFile, token);
  cluster = await TestCluster.open({
    lab,
    hosts: { h1: 1, h2: 2 },
    server: ["--acl", "deny", "--acl-initial-token-file", tokenFile],
    agent: (host) => {
      const upstream = ["--upstream", outsideDns];
      if (host.name !== "h1") return [...upstream, "--no-docker"];
      engine ??= new Engine(host);
      return [...upstream, "--docker", engine.socketPath, "--docker-plugin-dir", engine.pluginDir];
    },
  });
  h1 = cluster.host("h1");
  h2 = cluster.host("h2");
  letEverybodyReadNames(h1, token);
  await engine.start();
  engine.loadImage();
  const subnets = ["--ipv6", "--subnet", "10.90.0.0/16", "--subnet", "fd90::/64"];
  const drivers = ["-d", "heddle", "--ipam-driver", "heddle", "-o", "heddle.network=demo"];
  engine.docker("network", "create", ...drivers, ...subnets, "demo");
  podman = new Podman(h2, "demo");
});
afterAll(async () => {
  podman?.dispose();
  for (const id of engine?.docker("ps", "-aq").split("\n").filter(Boolean) ?? [])
    engine.docker("rm", "-f", id);
  await engine?.stop();
  await cluster?.dispose();
});

/** Starts a Docker container that answers HTTP on port 80, and returns its address. */
function serve(name: string, ...options: readonly string[]): string {
  const script = `mkdir /www; printf '${greeting}' > /www/index.html; exec httpd -f -p 80 -h /www`;
  engine.docker("run", "-d", "--network", "demo", "--name", name, ...options, image, "/bin/sh", "-c", script);
  return engine.docker("inspect", "-f", "{{.NetworkSettings.Networks.demo.IPAddress}}", name);
}

const request = (address: string, port = 80) => [
  "/bin/sh",
  "-c",
  `printf 'GET / HTTP/1.0\\r\\n\\r\\n' | /bin/busybox nc -w 2 ${address} ${port}`,
];
const isAnswered = ({ stdout }: Finished) => stdout.includes(greeting);
const fromDocker = (name: string, address: string, port?: number) =>
  isAnswered(engine.tryDocker("exec", name, ...request(address, port)));
const fromPodman = (name: string, address: string) =>
  isAnswered(podman.tryPodman("exec", name, ...request(address)));

const apply = (name: string, spec: object) => cluster.fabric.applyPolicy(name, spec);

function selects(labels: Readonly<Record<string, string>>) {
  return { podSelector: { matchLabels: labels } };
}

test("a policy selects Docker containers by their labels, and podman containers by their names", async () => {
  const db = serve("db", "--label", "app=db");
  serve("web", "--label", "app=web");
  serve("other");
  for (const name of ["web", "other"]) podman.serve(name);
  const [far = ""] = podman.addressesOf("web", "eth0");
  const reachability = () => ({
    web: fromDocker("web", db),
    other: fromDocker("other", db),
    podmanWeb: fromPodman("web", db),
    podmanOther: fromPodman("other", db),
    toPodman: fromDocker("web", far),
    toPodmanFromOther: fromDocker("other", far),
  });
  const open = { web: true, other: true, podmanWeb: true, podmanOther: true };
  await expect.poll(reachability).toEqual({ ...open, toPodman: true, toPodmanFromOther: true });
  apply("db", {
    ...selects({ app: "db" }),
    ingress: [{ from: [selects({ app: "web" }), selects({ K8S_POD_NAME: "web" })], ports: [{ port: 80 }] }],
  });
  apply("podman", { ...selects({ K8S_POD_NAME: "web" }), ingress: [{ from: [selects({ app: "web" })] }] });
  await waitFor("both policies", () => {
    expect(reachability()).toEqual({
      web: true,
      other: false,
      podmanWeb: true,
      podmanOther: false,
      toPodman: true,
      toPodmanFromOther: false,
    });
    return true;
  });
});

test("the label of an image admits no container of Docker or podman, unless its user adopts it", async () => {
  const db = engine.docker("inspect", "-f", "{{.NetworkSettings.Networks.demo.IPAddress}}", "db");
  engine.docker("commit", "-c", "LABEL app=web", "other", "vendor");
  podman.podman("commit", "-c", "LABEL app=web", "other", "vendor");
  for (const [name, ...labels] of [["brought"], ["adopting", "-l", "heddle.from-image=true"]] as const) {
    const options = ["run", "-d", "--network", "demo", "--name", name, ...labels];
    engine.docker(...options, "vendor", "/bin/sleep", "999");
    podman.podman(...options, "--cgroups=disabled", "vendor", "sleep", "999");
  }
  const admitted = (name: string) => [fromDocker(name, db), fromPodman(name, db)];
  await expect.poll(() => admitted("adopting")).toEqual([true, true]);
  expect(admitted("brought")).toEqual([false, false]);
  engine.docker("rm", "-f", "brought", "adopting");
  podman.podman("rm", "-f", "-t", "0", "brought", "adopting");
});

test("a policy applies to the address that a selected container shares, while that container runs", async () => {
  const shared = serve("owner");
  await waitFor("the open port", () => fromDocker("other", shared));
  engine.docker(
    "run",
    "-d",
    "--network",
    "container:owner",
    "--name",
    "member",
    "-l",
    "app=db",
    image,
    "/bin/sleep",
    "999",
  );
  await expect.poll(() => [fromDocker("web", shared), fromDocker("other", shared)]).toEqual([true, false]);
  engine.docker("rm", "-f", "member");
  await waitFor("the open port", () => fromDocker("other", shared));
  engine.docker("rm", "-f", "owner");
});

test("a restricted container reaches itself by its published port, and others do not", async () => {
  serve("published", "--label", "app=alone", "-p", "8080:80");
  await waitFor("the open port", () => fromDocker("other", h1.address, 8080));
  apply("alone", { ...selects({ app: "alone" }), policyTypes: ["Ingress", "Egress"] });
  await waitFor("the policy", () => !fromDocker("other", h1.address, 8080) || undefined);
  expect(fromDocker("published", h1.address, 8080)).toBe(true);
  const fromOutside = h2.tryRun(["curl", "-s", "--max-time", "2", `http://${h1.address}:8080/`]);
  expect(fromOutside.stdout).toBe("");
});

test("a policy by name holds from the first lookup of a Docker or podman container", async () => {
  const outside = await OutsideNames.start(cluster.lab);
  const egress = [{ to: [{ domainNames: ["api.example.org"] }] }];
  const items = Object.entries({ docker: { app: "job" }, podman: { K8S_POD_NAME: "job" } }).map(
    ([name, labels]) => ({
      apiVersion: "networking.k8s.io/v1",
      kind: "NetworkPolicy",
      metadata: { name: `${name}-job`, namespace: "demo", annotations: { "heddle.io/dns": "allowed-names" } },
      spec: { ...selects(labels), policyTypes: ["Egress"], egress },
    }),
  );
  h1.run(h1.heddle("policy", "apply", "-"), {
    input: items.map((item) => JSON.stringify(item)).join("\n---\n"),
  });
  serve("unaware", "--label", "app=job");
  podman.serve("job");
  for (const host of [h1, h2])
    await waitFor("the policies", () => cluster.fabric.component(host, "egress names"));
  const script = `wget -qO- http://other.example.org/; wget -qO- http://api.example.org/
    /bin/busybox nc -w 1 ${outsideServer(2)[0]} 80 </dev/null || echo ", and no other"`;
  const job = ["--rm", "--network", "demo", "--dns", "169.254.1.1", "--label", "app=job", image];
  const expected = `${outsideGreeting}, and no other`;
  expect(engine.docker("run", ...job, "/bin/sh", "-c", script)).toBe(expected);
  expect(podman.exec("job", "/bin/sh", "-c", script)).toBe(expected);
  expect(new Set(outside.asked)).toEqual(new Set(["api.example.org"]));
  expect(cluster.fabric.component(h1, "egress names")?.summary).toContain("no lookup yet by unaware;");
});

/** Both tenants run this file. Only the variables differ, and they choose the network. */
const composeFile = `
networks:
  default:
    driver: heddle
    driver_opts: { heddle.network: $TENANT }
    ipam: { driver: heddle, options: { heddle.network: $TENANT }, config: [subnet: $POOL] }
services:
  db:
    image: ${image}
    command: [/bin/sh, -c, "mkdir /www; echo $TENANT > /www/index.html; exec httpd -f -p 80 -h /www"]
    labels: { heddle.service: db, heddle.port: "80", heddle.tags: main, heddle.meta.heddle-virtual: "true" }
    networks: { default: { aliases: [store] } }
  client: { image: "${image}", command: [/bin/sleep, "3600"], dns: 169.254.1.1 }
`;

test("two tenants run the same Compose file, and each finds and reaches only its own", async () => {
  const file = join(h1.dataDir, "compose.yaml");
  writeFileSync(file, composeFile);
  const compose = [programs("docker-compose")["docker-compose"], "-f", file];
  const addresses: Record<string, string> = {};
  for (const { tenant, pool } of twins) {
    cluster.fabric.ask(h1, "tenant", "add", tenant, "--pool", pool);
    const env = { DOCKER_HOST: `unix://${engine.socketPath}`, TENANT: tenant, POOL: pool };
    h1.run([...compose, "-p", `${tenant}-app`, "up", "-d"], { env });
    const format = "{{range .NetworkSettings.Networks}}{{.IPAddress}}{{end}}";
    addresses[tenant] = engine.docker("inspect", "-f", format, `${tenant}-app-db-1`);
  }
  for (const { tenant, other } of twins) {
    const sh = (script: string) => engine.docker("exec", `${tenant}-app-client-1`, "/bin/sh", "-c", script);
    const names = ["store", `${tenant}-app-db-1`, `store.${tenant}.docker.heddle`, "db.virtual.consul"];
    await expectOnlyOwn({ tenant, other, sh, addresses, names });
    expect(cluster.fabric.ask(h1, "tenant", "show", tenant)).toMatchObject({ problems: [] });
  }
});

test("a tenant sees the problems of its Docker containers and networks, and the other one does not", async () => {
  const [tenant = "", other = ""] = twins.map((twin) => twin.tenant);
  const problemsOf = (name: string) => (cluster.fabric.ask(h1, "tenant", "show", name) as Tenant).problems;
  const options = [
    "--network",
    `${tenant}-app_default`,
    "-l",
    "traefik.enable=true",
    "-l",
    "heddle.service=shop",
  ];
  const labels = ["-l", "heddle.port=80", "-l", "traefik.http.routers.shop.rule=Host(`shop`)"];
  engine.docker("run", "-d", "--name", "shop", ...options, ...labels, image, "/bin/sleep", "3600");
  engine.docker("network", "create", `${tenant}-b`);
  cluster.fabric.ask(
    h1,
    "network",
    "create",
    `${tenant}-b`,
    "--tenant",
    tenant,
    "--pool",
    "10.97.0.0/16",
    "--docker",
  );
  await expect
    .poll(
      () =>
        problemsOf(tenant)
          .map(({ summary }) => summary)
          .toSorted(),
      { timeout: 30_000 },
    )
    .toEqual([
      `node h1: Docker lacks network ${tenant}-b or has another one of that name, so no container can join it`,
      "node h1: Traefik's labels of shop are not in the catalog, so Traefik answers 404",
    ]);
  expect(problemsOf(other)).toEqual([]);
  engine.docker("rm", "-f", "shop");
  engine.docker("network", "rm", `${tenant}-b`);
  await expect.poll(() => problemsOf(tenant), { timeout: 30_000 }).toEqual([]);
});
