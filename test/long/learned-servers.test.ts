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
const createToken = (host: Host, ...options: string[]): { id: string; token: string; join: string } =>
  JSON.parse(host.run(host.heddle("token", "create", "--json", ...options)));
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
  token = createToken(s1).token;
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

test("a join line has all servers, or the address that the operator names", () => {
  const { join: line } = createToken(s2);
  expect(line.split("@")[1]).toBe(`${addresses.s2},${addresses.s1},fd77:0:0:1::12:8502`);
  expect(createToken(s2, "--address", "servers.example.org").join).toMatch(/@servers.example.org:8502$/);
});

test("a server on 0.0.0.0 stays closed to a node with only IPv6, until the printed fix opens it", async () => {
  const h6 = lab.addHost("h6", 2);
  h6.run(["ip", "-4", "address", "flush", "dev", "eth0"]);
  const joining = ["--join-token", createToken(s1, "--ephemeral").token, "--server", addresses.s3];
  await start(h6, "agent", "--node", "h6", "--no-docker", ...joining);
  const problems = () => fabric().problems.filter(({ code }) => code === "node-one-server");
  await expect.poll(problems, polling).toMatchObject([{ fix: expect.stringContaining('grpc: "[::]:8502"') }]);
  expect(s2.run(["ss", "-Hltn6", "sport = 8502"])).toBe("");
  await startServer(s2, "[::]:8502");
  await expect
    .poll(() => componentsOf(h6).find(({ name }) => name === "known servers")?.details, polling)
    .toMatchObject({ learned: ["[fd77:0:0:1::11]:8502"] });
  await expect.poll(problems, polling).toEqual([]);
  await stop(h6);
});

test("an agent drops a server that was forgotten, and the command and the status name a template that had no other", async () => {
  const body = { ephemeral: true, servers: [addresses.s3] };
  const { id } = askApi<{ id: string }>(s3, "tokens", { prefer: "server", body });
  await stop(s3);
  const { stderr } = await waitFor("the server to be forgotten", () => {
    const result = h1.tryRun(h1.heddle("server", "forget", addresses.s3));
    return result.status === 0 ? result : undefined;
  });
  expect(stderr.match(/token \w+ leads to no server/g)).toEqual([`token ${id} leads to no server`]);
  await expect.poll(known, polling).toMatchObject({ learned: [addresses.s2] });
  const problem = { code: "join-token-serverless", fix: expect.stringContaining(`heddle token rm ${id}`) };
  await expect.poll(() => fabric().problems, polling).toMatchObject([problem]);
  createToken(s1, "--ephemeral");
  s1.run(s1.heddle("token", "rm", id));
  await expect.poll(() => fabric().problems, polling).toEqual([]);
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
  await h1.runAsync(h1.heddle("down", "--purge", "--yes", "--data-dir", h1.dataDir));
  expect(existsSync(savedList())).toBe(false);
});
