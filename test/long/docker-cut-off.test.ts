/** A node returns without the right to its addresses, while the containers of its Docker Engine still run. */
import { rmSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { createNetwork, DockerFabric } from "../lab/docker-fabric.ts";
import { commandPoll } from "../lab/heddle.ts";
import { askApi } from "../lab/local-api.ts";

const lab = new DockerFabric(2);
const h1 = lab.host(0);
const h2 = lab.host(1);
const demo = ["--subnet", "10.90.0.0/16", "-o", "heddle.network=demo", "demo"];
const warning = "removed the interface of a running container";
const row = (name: string) => lab.fabric.component(h2, name);
const resolved = () => h1.run(["dig", "+short", "@127.0.0.1", "-p", "8600", "web.service.consul"]).trim();

beforeAll(async () => {
  await lab.start();
  lab.docker(h2, ...createNetwork, ...demo);
});
afterAll(() => lab.dispose(), 60_000);

async function runWeb(): Promise<void> {
  const { ipv4 } = lab.run(h2, "demo", "web1", "--label", "heddle.service=web");
  await expect.poll(resolved).toBe(ipv4);
}

async function forgetNode(...options: readonly string[]): Promise<void> {
  await lab.fabric.agent(h2).killHard();
  // With --force, the command is refused until the node is down.
  await expect
    .poll(() => h1.tryRun(h1.heddle("node", "forget", "h2", "--yes", ...options)), commandPoll)
    .toMatchObject({ status: 0 });
}

async function expectCutOff(): Promise<void> {
  const problems = [
    { subject: "containers", node: "h2", fix: expect.stringMatching(/^recreate/) },
    { subject: "docker", node: "h2", summary: expect.stringContaining("web1: its interface was removed") },
  ];
  await expect.poll(() => askApi(h1, "status/fabric")).toMatchObject({ problems });
  await expect.poll(resolved).toBe("");
  lab.docker(h2, "rm", "-f", "web1");
  await expect.poll(() => [row("containers"), row("docker")?.state]).toEqual([undefined, "ok"]);
}

test("after `node forget`, the status names the container and DNS leaves it out, also after a restart", async () => {
  await runWeb();
  await forgetNode();
  await lab.startAgent(h2);
  await expect.poll(() => row("containers")?.state).toBe("degraded");
  expect(lab.fabric.agent(h2).stderr).toContain(warning);
  await lab.fabric.agent(h2).stop();
  await lab.startAgent(h2);
  await expectCutOff();
  await runWeb();
});

test("so they do after the loss of the journal", async () => {
  await forgetNode("--force");
  for (const suffix of ["", "-wal", "-shm"])
    rmSync(join(h2.dataDir, `agent.sqlite${suffix}`), { force: true });
  const { token } = lab.fabric.ask(h1, "token", "create", "--node", "h2") as { token: string };
  lab.agentOptions = [...lab.agentOptions, "--join-token", token];
  await lab.startAgent(h2);
  await expectCutOff();
  expect(lab.fabric.agent(h2).stderr).toContain(warning);
  lab.docker(h2, "network", "rm", "demo");
  lab.docker(h2, ...createNetwork, ...demo);
  await runWeb();
});
