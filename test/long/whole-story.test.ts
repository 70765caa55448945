/**
 * One site goes through the manual under traffic, with the packages under systemd, because faults live where features meet.
 * The commands come from the pages, with the site's names. `--silent=false` shows the failed requests of each step.
 */
import { afterAll, expect, onTestFailed, test } from "vitest";
import { parse, stringify } from "yaml";
import { waitFor } from "../lab/command.ts";
import { sites } from "../lab/distant-lab.ts";
import type { PackagedHost } from "../lab/packaged-hosts.ts";
import { askConsulPort } from "../manual/consul-service.ts";
import { section } from "../manual/section.ts";
import { database, image, StorySite } from "../manual/story-site.ts";
import { clientLoop, logFolder, StoryTraffic, startConsulClients } from "../manual/story-traffic.ts";

const tenants = ["physics", "genomics"] as const;
/** After a boot, Swarm needs a leader, and can wait 30 s for its gossip in each network. */
const settleMs = 300_000;
const any = Number.POSITIVE_INFINITY;

const site = new StorySite();
const traffic = new StoryTraffic();
const machine = (name: string) => site.machines.get(name);
/** The clients that must get answers, as `CLIENT on MACHINE`. */
let clients: readonly string[] = [];

afterAll(() => site.machines.dispose());

/**
 * Waits until all clients get answers, and checks their requests since the previous step.
 * @param failuresMax returns the number of requests that a client may have lost
 */
async function endStep(step: string, failuresMax: (client: string) => number = () => 0): Promise<void> {
  const { requests, failed } = await traffic.endPeriod(clients);
  const counts = failed.map(([client, lines]) => `${client} ${lines.length}`);
  console.info(`${step}: ${requests} requests; failed: ${counts.join(", ") || "none"}`);
  const beyond = failed.filter(([client, lines]) => lines.length > failuresMax(client));
  expect(Object.fromEntries(beyond), step).toEqual({});
  // The clients go on writing, so the acknowledged keys must be noted before the list.
  const written = traffic.writtenKeys;
  const stored = new Set(JSON.parse(askConsulPort(machine("host2"), "GET /v1/kv/load/?keys")));
  expect(
    written.filter((key) => !stored.has(key)),
    `lost writes after ${step}`,
  ).toEqual([]);
}

function watchConsulClients(host: PackagedHost): void {
  traffic.watch(host);
  startConsulClients(host);
  clients = [...clients, `writes on ${host.host.name}`, `lookups on ${host.host.name}`];
}

async function allIsWell(headline = "all is well"): Promise<void> {
  const hasAllTasks = () => {
    const lines = machine("host2").sh("docker service ls --format '{{.Name}} {{.Replicas}}'").split("\n");
    expect(lines.filter((line) => !/ (\d+)\/\1\b/.test(line))).toEqual([]);
    return true;
  };
  await waitFor("all tasks", hasAllTasks, settleMs);
  const isWell = () => {
    const status = machine("host2").sh("heddle status --fabric");
    if (!status.startsWith(`fabric east: ${headline}`)) throw new Error(status);
    return true;
  };
  await waitFor("a status without problems", isWell, settleMs);
}

/** The kernel of the tests may have no WireGuard. */
function locationOf({ host }: PackagedHost, zone: string): string {
  return `--public-address ${host.publicAddress} --zone ${zone} --wireguard-go`;
}

async function runConsulAndSwarm(): Promise<void> {
  await site.start();
  for (const name of ["host1", "host2", "host3"]) watchConsulClients(machine(name));
  machine("host1").sh("docker network create -d overlay old");
  // A virtual address would need IPVS.
  const create = (name: string, options: readonly string[], script: string) => {
    const common = "--quiet --no-resolve-image --init --network=old --endpoint-mode=dnsrr";
    const updates = "--update-order=start-first --update-monitor=1s";
    const line = `docker service create --name=${name} ${common} ${updates}`.split(" ");
    machine("host1").run([...line, ...options, image, "sh", "-c", script], { timeoutMs: settleMs });
  };
  const health = ["--health-cmd=wget -qO- http://127.0.0.1/", "--health-interval=2s"];
  create("api", ["--replicas=2", ...health], "echo shop >/tmp/index.html; exec httpd -f -h /tmp");
  const place = ["--constraint=node.hostname==host2", `--mount=type=bind,src=${logFolder},dst=${logFolder}`];
  create("web", place, clientLoop("web", "wget -T 5 -qO- http://api"));
  clients = [...clients, "web on host2"];
  await endStep("before Heddle", () => any);
}

async function moveFromConsul(): Promise<void> {
  for (const title of ["Start Heddle beside Consul", "Copy the data", "Switch", "Finish"]) {
    await site.follow(section("tutorials/from-consul.md", title));
    // The redirect resets each open connection once.
    await endStep(title, (client) => Number(title === "Switch" && client.startsWith("writes")));
  }
}

async function moveTheSwarm(): Promise<void> {
  for (const title of ["Create the network", "Move from an overlay network"])
    await site.follow(section("guides/swarm.md", title));
  await endStep("the move of the Swarm");
}

/** A host that never ran Consul needs no token for DNS. */
async function prepareLaterHost(later: PackagedHost): Promise<void> {
  await site.run(later.host.name, "apt-get install -y ./heddle_*.deb");
}

async function addSecondProvider(): Promise<void> {
  // Each command restarts Heddle, for the first time since it took over Consul's ports.
  await site.run("host1", `heddle init ${locationOf(machine("host1"), "home")}`);
  for (const name of ["host2", "host3"])
    await site.run(name, `heddle join heddle1-server.… ${locationOf(machine(name), "home")}`);
  await site.follow(section("operations/machines.md", "Create the token"));

  const worker = await site.add("spot1", sites.cloud);
  traffic.watch(worker);
  const line = machine("host1").sh("cat /root/template.txt");
  const userData = parse(
    yamlIn(section("operations/machines.md", "Join at boot", { "TOKEN@HOST:8502": line })),
  );
  for (const { path, content } of userData.write_files) worker.write(path, content);
  await prepareLaterHost(worker);
  await site.run("spot1", `${userData.runcmd[0]} ${locationOf(worker, "frankfurt")}`);
  site.joinSwarm(worker, "worker", machine("host1"));
  expect(worker.sh("dig +short @127.0.0.1 -p 8600 web.service.east.consul").split("\n")).toHaveLength(3);
  await allIsWell();
  await endStep("the second provider");
}

function yamlIn(text: string): string {
  return /```yaml\n(.*?)```/s.exec(text)?.[1] ?? "";
}

/** Both tenants have a service `api` at home. On the worker, one task calls it, and another one queries the database. */
function stackOf(tenant: string): string {
  const { networks } = parse(yamlIn(section("guides/tenants.md", "Run an application", { physics: tenant })));
  const service = (script: string, role: string) => ({
    image,
    init: true,
    dns: "169.254.1.1",
    volumes: [`${logFolder}:${logFolder}`, "/srv/psql:/psql"],
    command: ["sh", "-c", script.replaceAll("$", () => "$$")],
    deploy: { mode: "global", placement: { constraints: [`node.role==${role}`] } },
  });
  const target = `'host=${database} user=postgres connect_timeout=5'`;
  const query = `timeout 10 ${site.psql} ${target} -XAtc 'select inet_client_addr()'`;
  const services = {
    api: {
      ...service(`echo ${tenant} >/tmp/index.html; exec httpd -f -h /tmp`, "manager"),
      labels: { "heddle.service": "api", "heddle.port": "80" },
    },
    calls: service(clientLoop(`${tenant}-calls`, "wget -T 5 -qO- http://api.service.consul"), "worker"),
    queries: service(clientLoop(`${tenant}-queries`, query), "worker"),
  };
  return stringify({ networks, services });
}

async function addTenants(): Promise<void> {
  for (const tenant of tenants)
    await site.follow(
      section("guides/tenants.md", "Add a tenant", { physics: tenant, " --docker\n": " --swarm\n" }),
    );
  await site.follow(section("guides/routes.md", "Add a route", { "--via s1 s2": "--via host1 host2" }));
  for (const tenant of tenants) {
    machine("host1").write(`root/${tenant}.yml`, stackOf(tenant));
    await site.run("host1", `docker stack deploy --resolve-image never -c ${tenant}.yml ${tenant}`);
  }
  const isNew = (client: string) => (client.endsWith("spot1") ? any : 0);
  clients = [...clients, "physics-calls on spot1", "genomics-calls on spot1", "physics-queries on spot1"];
  // Without a route, the site's ranges are closed to genomics.
  await allIsWell("no fault, but connections are being refused");
  const unrouted = "genomics-queries on spot1";
  await waitFor("a query without a route", () => traffic.log(unrouted).at(-1)?.includes("timeout expired"));
  await endStep("the tenants", isNew);
  expect(traffic.answers("physics-queries on spot1").at(-1)).toBe("10.0.5.1");
  expect(traffic.answers(unrouted)).toEqual([]);

  await site.run("host1", "heddle route update 10.0.5.0/24 --network physics genomics");
  clients = [...clients, unrouted];
  await endStep("the second tenant's route", (client) => (client === unrouted ? any : 0));
  await expectTenantsApart();
}

/** Each tenant has only ever got its own page, and neither finds nor reaches the containers that the other one reaches. */
async function expectTenantsApart(): Promise<void> {
  const worker = machine("spot1");
  const succeeds = (tenant: string, command: string) =>
    worker.tryRun(["sh", "-c", `docker exec $(docker ps -qf name=${tenant}_calls) ${command}`]).status === 0;
  for (const owner of tenants) {
    expect(new Set(traffic.answers(`${owner}-calls on spot1`))).toEqual(new Set([owner]));
    // Swarm counts a task as running before its agent has registered it.
    const addresses = await waitFor(`the three tasks of ${owner}`, () => {
      const found = worker.sh(`dig +short @127.0.0.1 -p 8600 ${owner}-api.service.consul`).split("\n");
      expect(found).toHaveLength(3);
      return found;
    });
    const attempts = [
      `nslookup -type=a ${owner}_api.${owner}.docker.heddle.`,
      ...addresses.map((address) => `wget -T 2 -qO- http://${address}`),
    ];
    for (const attempt of attempts)
      expect(
        tenants.filter((tenant) => succeeds(tenant, attempt)),
        attempt,
      ).toEqual([owner]);
  }
}

/** host1 is the first server, the first gateway, and the leader of the Swarm. */
async function replaceServer(): Promise<void> {
  const spare = await site.add("host4", sites.hosting);
  await prepareLaterHost(spare);
  const names = {
    "# on s1": "# on host2",
    "s3 at 10.77.1.12": "host1 at 198.51.100.10",
    // The route has lost a gateway too.
    "dc1: 1 problem (seen from s1)": "east: 2 problems (seen from host2)",
    "s1    10.77.1.10": "host2 198.51.100.11",
    "s2    10.77.1.11": "host3 198.51.100.12",
    "s4    10.77.1.13": "host4 198.51.100.13",
    "\nheddle join heddle1-server.…": `\nheddle join heddle1-server.… ${locationOf(spare, "home")}`,
    "# on s4": "# on host4",
    "# on s3": "# on host1",
    "forget s3": "forget host1",
  };
  await site.follow(section("guides/servers.md", "Replace a lost server", names));
  clients = clients.filter((client) => !client.endsWith("host1"));
  // A request to the lost machine takes 5 s, so this allows a failover of some seconds, and Swarm's of up to 30 s.
  await endStep("the loss of a server", (client) => (client.startsWith("web") ? 6 : 4));
  for (const tenant of tenants) expect(traffic.answers(`${tenant}-queries on spot1`).at(-1)).toBe("10.0.5.2");

  await site.run("host2", "heddle route update 10.0.5.0/24 --via host2 host4 --yes");
  await site.run("host2", "docker node demote host1; docker node rm --force host1");
  site.joinSwarm(spare, "manager", machine("host2"));
  spare.write("root/consul.token", machine("host2").sh("cat /root/consul.token"));
  watchConsulClients(spare);
  await allIsWell();
  await endStep("the new server");
}

async function restoreBackup(): Promise<void> {
  const key = { "shop/color": "physics/app/color" };
  await site.follow(section("operations/backups.md", "Restore keys or policies", key), "host4");
  await endStep("the restore");
}

async function rebootAll(): Promise<void> {
  const all = ["host2", "host3", "host4", "spot1"].map(machine);
  await Promise.all(all.map((each) => site.machines.shutDown(each)));
  await Promise.all(all.map((each) => site.machines.powerOn(each)));
  await allIsWell();
  await endStep("the reboot", () => any);
  await expectTenantsApart();
  expect(machine("host3").sh("heddle kv get physics/app/color")).toBe("blue");
  expect(machine("host3").sh("heddle node ls")).toMatch(/^spot1 +yes \(ephemeral\)/m);
  // The return to the preferred gateway ends the open connections.
  await endStep("after the reboot", (client) => Number(client.includes("-queries")));
}

test("a site moves from Consul and an overlay, adds a provider and tenants, and survives a loss and a reboot", async () => {
  onTestFailed(() => site.machines.printJournals());
  await runConsulAndSwarm();
  await moveFromConsul();
  await moveTheSwarm();
  await addSecondProvider();
  await addTenants();
  await replaceServer();
  await restoreBackup();
  await rebootAll();
}, 2_400_000);
