/** Several Compose projects in one network, on two hosts. The tests build on each other. */
import { afterAll, beforeAll, expect, test } from "vitest";
import type { Background } from "../lab/command.ts";
import { DockerFabric } from "../lab/docker-fabric.ts";
import { image } from "../lab/engine.ts";
import { OutsideNames, outsideDns, outsideServer } from "../lab/outside-names.ts";

const lab = new DockerFabric(2, ["--dns=169.254.1.1", "--dns-search=."]);
const h1 = lab.host(0);
const h2 = lab.host(1);
const polling = { interval: 300 };
lab.agentOptions = ["--upstream", outsideDns];
let outside: OutsideNames;
let agent: Background;
let prodDb: string;
let prodWeb: string;
let twinStore: string;

const service = (project: string, name: string, ...needed: readonly string[]) => [
  `--network-alias=${name}`,
  `--label=com.docker.compose.project=${project}`,
  `--label=com.docker.compose.service=${name}`,
  `--label=com.docker.compose.depends_on=${needed.map((each) => `${each}:service_started:false`).join(",")}`,
];
const inside = (container: string, ...command: readonly string[]) => [
  "nsenter",
  "--net",
  `--target=${lab.docker(h1, "inspect", "-f", "{{.State.Pid}}", container)}`,
  ...command,
];
const dig = ["dig", "+tries=1", "+time=2", "@127.0.0.11"];
const ask = (container: string, ...args: readonly string[]) =>
  h1.tryRun(inside(container, ...dig, ...args)).stdout.trim();
const lookUp = (container: string, name: string) => ask(container, "+short", name);

beforeAll(async () => {
  [outside] = await Promise.all([OutsideNames.start(lab.lab), lab.fabric.startServer()]);
  [agent] = await Promise.all([lab.startAgent(h1), lab.startAgent(h2)]);
  await Promise.all(lab.hosts.map((host) => lab.engine(host).start()));
  for (const host of lab.hosts) lab.engine(host).loadImage();
  lab.createNetwork("proxy", "--subnet", "10.50.0.0/16", "-o", "heddle.network=proxy");
  prodDb = lab.run(h2, "proxy", "prod-db-1", ...service("prod", "db")).ipv4;
  prodWeb = lab.run(h1, "proxy", "prod-web-1", ...service("prod", "web", "db", "cache")).ipv4;
});

afterAll(() => lab.dispose());

test("a container keeps its project's name while a second project starts on its host", async () => {
  await expect.poll(() => lookUp("prod-web-1", "db"), polling).toBe(prodDb);
  const loop = h1.start(
    inside("prod-web-1", "sh", "-c", `for i in $(seq 2000); do ${dig.join(" ")} +short db; done`),
  );
  const answers = () => loop.stdout.split("\n").slice(0, -1);
  await expect.poll(() => answers().length).toBeGreaterThan(0);
  const flags = ["--network=proxy", "--name=test-db-1", ...service("test", "db")];
  await lab.engine(h1).dockerAsync("run", "-d", ...flags, image, "/bin/sleep", "999");
  const count = answers().length;
  await expect.poll(() => answers().length).toBeGreaterThan(count + 20);
  await loop.stop();
  expect(new Set(answers())).toEqual(new Set([prodDb]));
});

test("a project's container in a bridge hides another project's in Heddle's network", async () => {
  lab.docker(h1, "network", "create", "shop_default");
  const { ipv4 } = lab.run(h1, "shop_default", "shop-db-1", ...service("shop", "db"));
  lab.run(h1, "shop_default", "shop-web-1", ...service("shop", "web"));
  lab.docker(h1, "network", "connect", "proxy", "shop-web-1");
  await expect.poll(() => lookUp("shop-web-1", "prod-db-1"), polling).toBe(prodDb);
  await expect.poll(() => lookUp("shop-web-1", "db"), polling).toBe(ipv4);
  expect(ask("shop-web-1", "db", "AAAA")).toMatch(/status: NOERROR.*ANSWER: 0/s);
});

test("a project that runs on both hosts gets the container of each host, and both by the names for all", async () => {
  const far = lab.run(h2, "proxy", "twin-store-1", ...service("twin", "store")).ipv4;
  lab.run(h1, "proxy", "twin-web-1", ...service("twin", "web", "store"));
  await expect.poll(() => lookUp("twin-web-1", "store"), polling).toBe(far);
  twinStore = lab.run(h1, "proxy", "twin-store-1", ...service("twin", "store")).ipv4;
  for (const name of ["tasks.store", "twin-store"])
    await expect
      .poll(() => lookUp("twin-web-1", name).split("\n").sort(), polling)
      .toEqual([far, twinStore].sort());
  for (const name of ["store", "store.proxy", "twin-store-1"])
    expect(lookUp("twin-web-1", name)).toBe(twinStore);
  expect(lookUp("prod-web-1", "store")).toBe(twinStore);
  await expect
    .poll(() => h1.tryRun(h1.heddle("status", "--json")).stdout, polling)
    .toContain("look up PROJECT-SERVICE");
});

test("Docker chooses between a bridge and Heddle's network, until another project has the name too", async () => {
  const names = ["backend", "rear"] as const;
  const inBridge = names.map((bridge) => {
    lab.docker(h1, "network", "create", bridge);
    lab.run(h1, bridge, `${bridge}-web-1`, ...service(bridge, "web"));
    const { ipv4 } = lab.run(h1, bridge, `${bridge}-api-1`, ...service(bridge, `${bridge}api`));
    lab.docker(h1, "network", "connect", "proxy", `${bridge}-web-1`);
    lab.docker(h1, "network", "connect", `--alias=${bridge}api`, "proxy", `${bridge}-api-1`);
    return ipv4;
  });
  for (const bridge of names) {
    const { ipv4 } = lab.inspect(h1, "proxy", `${bridge}-api-1`);
    await expect.poll(() => lookUp(`${bridge}-web-1`, `tasks.${bridge}api`), polling).toBe(ipv4);
    // Docker gets all queries over TCP.
    expect(lookUp(`${bridge}-web-1`, `${bridge}api`)).toBe(
      ask(`${bridge}-web-1`, "+short", "+tcp", `${bridge}api`),
    );
  }
  expect(lookUp("backend-web-1", "backendapi")).toBe(inBridge[0]);
  lab.run(h1, "proxy", "other-api-1", ...service("other", "rearapi"));
  await expect.poll(() => lookUp("rear-web-1", "rearapi"), polling).toBe(inBridge[1]);
});

test("a name in depends_on leads to a container without a project", async () => {
  const { ipv4 } = lab.run(h2, "proxy", "cache");
  await expect.poll(() => lookUp("prod-web-1", "cache"), polling).toBe(ipv4);
});

test("a container's stateful firewall accepts the answers of Heddle and of Docker", () => {
  const rules = [
    "add table ip own",
    "add chain ip own input { type filter hook input priority 0; policy drop; }",
    "add rule ip own input ct state established,related accept",
    "add rule ip own input ip daddr 127.0.0.11 accept",
  ];
  h1.run(inside("prod-web-1", "nft", rules.join("; ")));
  expect(lookUp("prod-web-1", "web")).toBe(prodWeb);
  expect(lookUp("prod-web-1", "api.example.org")).toBe(outsideServer(1)[0]);
});

test("a claimed name reaches no other server, and the status reports it if another project has it", async () => {
  lab.run(h1, "proxy", "blog-web-1", "--dns=192.0.2.53", ...service("blog", "web", "db"));
  const status = () => /status: (\w+)/.exec(ask("blog-web-1", "db"))?.[1];
  await expect.poll(status, polling).toBe("NXDOMAIN");
  const before = outside.asked.length;
  const report = () => {
    expect(status()).toBe("NXDOMAIN");
    expect(lookUp("prod-web-1", "db")).toBe(prodDb);
    return h1.tryRun(h1.heddle("status", "--fabric", "--json")).stdout;
  };
  await expect.poll(report, polling).toContain("network proxy has no container blog-db");
  expect(outside.asked.slice(before)).not.toContain("db");
});

test("the names of local containers need no server", async () => {
  const { ipv4 } = lab.run(h1, "proxy", "twin-queue-1", "--network-alias=jobs", ...service("twin", "queue"));
  await expect.poll(() => lookUp("twin-web-1", "twin-queue"), polling).toBe(ipv4);
  // Docker would answer after a second, with a TTL of 600.
  const record = (container: string, ...args: readonly string[]) =>
    ask(container, "+noall", "+answer", ...args)
      .split(/\s+/)
      .slice(1)
      .join(" ");
  lab.fabric.server.kill("SIGSTOP");
  const whileStalled = record("twin-web-1", "jobs");
  await lab.fabric.server.killHard();
  expect(whileStalled).toBe(`0 IN A ${ipv4}`);
  expect(record("prod-web-1", "twin-queue-1")).toBe(`0 IN A ${ipv4}`);
  expect(record("twin-web-1", "-x", ipv4)).toBe("0 IN PTR twin-queue-1.proxy.");
  expect(record("twin-web-1", "store")).toBe(`0 IN A ${twinStore}`);
  await lab.fabric.startServer();
});

test("while no agent runs, Docker does not answer a name of a bridge that another project has too", async () => {
  await agent.stop();
  expect(lookUp("shop-web-1", "db")).toContain("timed out");
  expect(lookUp("shop-web-1", "shop-db-1")).toBe(lab.inspect(h1, "shop_default", "shop-db-1").ipv4);
  // The removal of a container needs the driver.
  agent = await lab.startAgent(h1);
});
