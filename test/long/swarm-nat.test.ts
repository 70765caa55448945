/** A Swarm on Docker 29 whose worker is behind NAT. Docker's gossip cannot reach that node, so only Heddle knows all tasks. */
import { afterAll, beforeAll, expect, test } from "vitest";
import type { Background } from "../lab/command.ts";
import { compiledDocker } from "../lab/compiled-runtimes.ts";
import type { Host } from "../lab/host.ts";
import { SwarmFabric, webServer } from "../lab/swarm-fabric.ts";

class PublicManagerFabric extends SwarmFabric {
  override startAgent(host: Host): Promise<Background> {
    this.agentOptions = [
      "--wireguard-go",
      ...(host === this.manager ? ["--public-address", host.address] : []),
    ];
    return super.startAgent(host);
  }
}

const lab = new PublicManagerFabric(2, ["--dns=169.254.1.1", "--dns-search=."], compiledDocker);
const manager = lab.host(0);
const worker = lab.host(1);
const { router } = lab.lab;
const docker = (...args: readonly string[]) => lab.docker(manager, ...args);

beforeAll(async () => {
  router.run([
    "nft",
    `table ip office {
      chain outbound { type nat hook postrouting priority srcnat; ip saddr ${worker.address} masquerade; }
      chain inbound { type filter hook forward priority 0; ip daddr ${worker.address} ct state new drop; }
    }`,
  ]);
  await lab.start();
  lab.initSwarm();
  const token = docker("swarm", "join-token", "-q", "worker");
  lab.docker(worker, "swarm", "join", "--advertise-addr", router.address, "--token", token, manager.address);
  lab.fabric.ask(manager, "network", "create", "shop", "--swarm");
}, 400_000);
afterAll(() => lab.dispose());

test("behind NAT, tasks.NAME and the name of a service lead to the tasks of all nodes, also after an update", async () => {
  expect(manager.tryRun(["ping", "-c1", "-W1", worker.address]).status).not.toBe(0);
  lab.createService("api", "--network=shop", "--mode=global", "--update-parallelism=0", ...webServer);
  const expectAllTasks = async () => {
    const tasks = await Promise.all(
      lab.hosts.map(async (host) => ({ host, id: await lab.task(host, "api") })),
    );
    const addresses = tasks.map(({ host, id }) => lab.inspect(host, "shop", id).ipv4).toSorted();
    for (const { host, id } of tasks) {
      await expect.poll(() => lab.resolve(host, id, "tasks.api"), { message: host.name }).toEqual(addresses);
      const pages = new Set<string | undefined>();
      await lab.until(`the pages of all tasks on ${host.name}`, () => {
        pages.add(lab.get(host, id, "api"));
        return tasks.every((task) => pages.has(task.id));
      });
    }
    return tasks;
  };
  const before = await expectAllTasks();
  docker("service", "update", "-d", "--no-resolve-image", "--force", "api");
  await lab.until("the update", () => before.every(({ host, id }) => !lab.tasks(host, "api").includes(id)));
  await expectAllTasks();
}, 400_000);
