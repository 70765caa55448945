/** An agent with one `--server`, and servers on hosts of their own: on an address, on a wildcard, on IPv6 and behind NAT. */
import { existsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import type { FabricStatus } from "../../api/index.ts";
import { type Background, ready, waitFor } from "../lab/command.ts";
import type { Host } from "../lab/host.ts";
import { Lab } from "../lab/lab.ts";
import { askApi, componentsOf } from "../lab/local-api.ts";

const etcd = "http://10.77.1.1:2379";
const addresses = { s1: "10.77.1.10:8502", s2: "10.77.1.11:8502", s3: "[fd77:0:0:1::12]:8502" };
const nat = { inside: "192.168.9.1:8502", outside: "10.77.1.12:9502" };
const polling = { timeout: 30_000, interval: 200 };

let lab: Lab;
let s1: Host;
let s2: Host;
let s3: Host;
let h1: Host;
let token = "";
const processes = new Map<Host, Background>();

async function start(host: Host, ...args: readonly string[]): Promise<Background> {
  await stop(host);
  const process = host.start(host.heddle(...args, "--data-dir", host.dataDir, "--json"));
  processes.set(host, process);
  await ready(process);
  return process;
}

async function stop(host: Host): Promise<void> {
  const process = processes.get(host);
  processes.delete(host);
  process?.kill("SIGTERM");
  await process?.ended;
}

const startServer = (host: Host, ...grpc: string[]) =>
  start(host, "server", "--store", `etcd:${etcd}`, "--grpc", ...grpc);
const startAgent = (...more: string[]) =>
  start(h1, "agent", "--node", "h1", "--no-docker", "--join-token", token, "--server", addresses.s1, ...more);
const row = (name: string) => componentsOf(h1).find((each) => each.name === name);
const known = () => row("known servers")?.details;
const fabric = () => askApi<FabricStatus>(h1, "status/fabric");
const savedList = () => join(h1.dataDir, "servers.json");
const put = (path: string, body: string) =>
  h1.runAsync(["curl", "-sf", "-m", "5", "-X", "PUT", "-d", body, `http://127.0.0.1:8500/v1/${path}`]);

beforeAll(async () => {
  lab = new Lab();
  [s1, s2, s3] = [lab.addHost("s1", 1), lab.addHost("s2", 1), lab.addHost("s3", 1)];
  h1 = lab.addHost("h1", 2);
  const urls = ["--listen-client-urls", etcd, "--advertise-client-urls", etcd];
  lab.router.start(["etcd", "--data-dir", join(lab.directory, "etcd"), ...urls]);
  await waitFor("etcd", () => s1.run(["curl", "-sf", `${etcd}/health`]).includes("true"));
  await startServer(s1, addresses.s1);
  token = JSON.parse(s1.run(s1.heddle("token", "create", "--json"))).token;
  await startAgent();
});
afterAll(() => lab?.dispose());

test("an agent learns the servers that are added, and stays at its own", async () => {
  expect([known(), existsSync(savedList())]).toEqual([undefined, false]);
  await Promise.all([startServer(s2, "0.0.0.0:8502"), startServer(s3, addresses.s3)]);
  await expect.poll(known, polling).toMatchObject({ learned: [addresses.s2, addresses.s3], unverified: [] });
  expect((await h1.runAsync(h1.heddle("status"))).stdout).toContain(
    `configured: ${addresses.s1}; learned: ${addresses.s2}, ${addresses.s3}`,
  );
  expect(row("server")?.details).toMatchObject({ address: addresses.s1 });
});

test("an agent drops a server that was forgotten", async () => {
  await stop(s3);
  await waitFor(
    "the server to be forgotten",
    () => h1.tryRun(h1.heddle("server", "forget", addresses.s3)).status === 0,
  );
  await expect.poll(known, polling).toMatchObject({ learned: [addresses.s2] });
});

test("a server behind NAT is noted but no problem, and each printed fix ends the note", async () => {
  const noted = (address: string) => ({
    state: "ok",
    unobserved: [{ subject: `failover to the server at ${address}` }],
  });
  const well = { state: "ok", unobserved: [] };
  s3.run(["ip", "address", "add", "192.168.9.1/32", "dev", "lo"]);
  await startServer(s3, nat.inside);
  await expect.poll(fabric, polling).toMatchObject(noted(nat.inside));
  await startAgent("--no-learn-servers");
  await expect.poll(fabric, polling).toMatchObject(well);
  expect([known(), existsSync(savedList())]).toEqual([undefined, false]);

  writeFileSync(savedList(), '{"servers": [');
  const [agent] = await Promise.all([
    startAgent(),
    startServer(s3, nat.inside, "--grpc-advertise", nat.outside),
  ]);
  await expect.poll(fabric, polling).toMatchObject(noted(nat.outside));
  expect(agent.stderr).toContain("ignoring the saved list of servers");
  const chain = "type nat hook prerouting priority dstnat;";
  s3.run(["nft", `table ip nat { chain in { ${chain} tcp dport 9502 dnat to ${nat.inside}; }; }`]);
  await expect.poll(fabric, polling).toMatchObject(well);
  expect(known()).toMatchObject({ learned: [addresses.s2, nat.outside] });
});

test("after the loss of the configured machine, writes work within 5 s and the node's service stays in DNS", async () => {
  await put("agent/service/register", '{"Name": "web", "Port": 80}');
  const dig = () => h1.run(["dig", "+short", "@127.0.0.1", "-p", "8600", "web.service.consul"]).trim();
  await waitFor("the service in DNS", () => dig() === h1.address);
  expect(row("server")?.details).toMatchObject({ address: addresses.s1 });
  lab.cable(s1, false);
  const lostAtMs = performance.now();
  await waitFor("a write", async () => (await put("kv/after", "loss")).status === 0);
  expect(performance.now() - lostAtMs).toBeLessThan(5000);
  // The lease of the lost server lasts as long as the one by which it kept the node alive.
  const answers = new Set<string>();
  await expect
    .poll(() => answers.add(dig()) && fabric().servers.some(({ state }) => state === "missing"), polling)
    .toBe(true);
  expect([...answers]).toEqual([h1.address]);
});

test("an agent that restarts while its configured server is dead joins a learned one, and a purge removes the list", async () => {
  await processes.get(h1)?.killHard();
  await startAgent();
  await expect.poll(() => row("server")?.state, polling).toBe("ok");
  await h1.runAsync(h1.heddle("down", "--purge", "--data-dir", h1.dataDir));
  expect(existsSync(savedList())).toBe(false);
});
