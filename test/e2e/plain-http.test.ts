/** `--plain-http` on two agents whose server first has no ACLs, and then gets them. The tests build on each other. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import type { ComponentStatus } from "../../api/index.ts";
import { allApplied } from "../lab/barrier.ts";
import type { Container } from "../lab/container.ts";
import type { Host } from "../lab/host.ts";
import { TestCluster } from "../lab/test-cluster.ts";

const admin = "3f1c9a52-7b1e-4d0a-9c55-2e8f6b7d4a10";
const gateway = "169.254.1.1";
const patiently = { timeout: 60_000 };
let cluster: TestCluster;
let h1: Host;
let h2: Host;
let container: Container;

beforeAll(async () => {
  cluster = await TestCluster.open({
    hosts: { h1: 1, h2: 1 },
    agent: ({ name }) => [
      "--plain-http",
      ...(name === "h1" ? [gateway, "127.0.0.2"] : ["[::]"]).map((address) => `${address}:8500`),
      "--https",
      "[::]:8501",
    ],
  });
  [h1, h2] = [cluster.host("h1"), cluster.host("h2")];
  ({ container } = await cluster.attach(h1));
  await cluster.http(h1, "PUT", "/v1/kv/color", "blue");
});
afterAll(() => cluster?.dispose());

/** Returns the body and the status, which is 000 without a connection. */
async function ask(
  from: Host | Container,
  address: string,
  token = "",
  path = "kv/color?raw",
  method = "GET",
) {
  const options = ["-s", "-m", "3", "-X", method, "-w", " %{http_code}", "-H", `X-Consul-Token: ${token}`];
  return (await from.runAsync(["curl", ...options, `http://${address}:8500/v1/${path}`])).stdout;
}

function rowOf(host: Host): ComponentStatus | undefined {
  const { components } = JSON.parse(host.tryRun(host.heddle("status", "--json")).stdout);
  return (components as ComponentStatus[]).find(({ name }) => name === "plain http");
}

async function restartServer(...options: string[]): Promise<void> {
  await cluster.fabric.server.stop();
  await cluster.fabric.startServer(...options);
}

test("without ACLs, only clients on loopback are served, and the status says so", async () => {
  await expect.poll(() => ask(container, gateway), patiently).toMatch(/needs ACLs that deny.* 403$/);
  expect(await ask(h1, h2.address)).toMatch(/needs ACLs that deny.* 403$/);
  for (const host of [h1, h2]) expect(await ask(host, "127.0.0.1")).toBe("blue 200");
  expect(await ask(h1, "127.0.0.2")).toBe("blue 200");
  expect(rowOf(h2)?.problems).toMatchObject([{ fix: expect.stringContaining("acl: deny") }]);
});

test("`heddle up` refuses the option without ACLs that deny", () => {
  const host = cluster.lab.addHost("h3", 1);
  const up = host.heddle("up", "--no-docker", "--acl", "allow", "--plain-http", "0.0.0.0:8500");
  expect(host.tryRun(["timeout", "30", ...up]).stderr).toContain("add --acl deny");
});

test("another machine cannot take the first token", async () => {
  await restartServer("--acl", "deny");
  await expect.poll(() => ask(h2, "127.0.0.1"), patiently).toContain("anonymous token lacks");
  for (const path of ["acl/bootstrap", "acl/%62ootstrap"])
    expect(await ask(h1, h2.address, "", path, "PUT")).toMatch(/on a server's host 403$/);
});

test("with ACLs that deny, a container and another machine have the rights of their token", async () => {
  const file = join(h1.dataDir, "admin.token");
  writeFileSync(file, admin);
  await restartServer("--acl", "deny", "--acl-initial-token-file", file);
  await expect.poll(() => ask(container, gateway, admin), patiently).toBe("blue 200");
  await expect.poll(() => ask(h1, h2.address, admin), patiently).toBe("blue 200");
  expect(await ask(h2, h1.address, admin)).toBe(" 000");
  expect([h1, h2].map((host) => rowOf(host)?.state)).toEqual(["ok", "ok"]);
});

test("only clients on loopback get the agent's own token", async () => {
  const body = JSON.stringify({ Token: admin });
  const put = ["curl", "-sf", "-XPUT", "--oauth2-bearer", admin, "-d", body];
  h2.run([...put, "127.0.0.1:8500/v1/agent/token/default"]);
  for (const path of ["kv/color?raw", "agent/self"]) {
    expect(await ask(h2, "127.0.0.1", "", path)).toMatch(/ 200$/);
    expect(await ask(h1, h2.address, "", path)).toMatch(/Permission denied.*lacks.* 403$/s);
    const byHttps = (from: Host, address: string) =>
      from.run(["curl", "-sk", `https://${address}:8501/v1/${path}`]);
    expect(byHttps(h2, "127.0.0.1")).not.toContain("Permission denied");
    expect(byHttps(h1, h2.address)).toMatch(/Permission denied.*lacks/s);
  }
});

test("a tenant's container reaches neither address", async () => {
  const add = h1.heddle("tenant", "add", "physics", "--pool", "10.60.0.0/16");
  h1.run(add, { env: { HEDDLE_TOKEN: admin } });
  await allApplied(h2);
  const guest = cluster.container(h1);
  const conf = { ...cluster.cni(h1).list.plugins[0], type: "heddle", network: "physics" };
  await cluster.cniWith(h1, conf).add(guest.attachment);
  expect(guest.run(["dig", `@${gateway}`, "ns.consul", "+short"])).toContain(gateway);
  for (const address of [gateway, h2.address]) {
    expect(await ask(container, address, admin)).toBe("blue 200");
    expect(await ask(guest, address, admin)).toBe(" 000");
  }
});

test("the agents refuse these clients again when the ACLs allow by default", async () => {
  await restartServer("--acl", "allow");
  await expect.poll(() => ask(h1, h2.address, admin), patiently).toMatch(/needs ACLs that deny.* 403$/);
});
