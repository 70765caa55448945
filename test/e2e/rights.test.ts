/** Rights in real processes: `heddle up --acl deny` on one host, and an agent on a second one. */
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { type Background, waitFor } from "../lab/command.ts";
import { commandPoll } from "../lab/heddle.ts";
import type { Host } from "../lab/host.ts";
import { Lab } from "../lab/lab.ts";
import { joinLine } from "../lab/start.ts";
import { joined } from "./conditions.ts";

const lab = new Lab();
const h1 = lab.addHost("h1", 1);
const h2 = lab.addHost("h2", 1);
const root = "5c1f0d52-7c1e-4b0a-9a55-0123456789ab";
let up: Background;
let agent: Background;

async function start(host: Host, ...args: readonly string[]): Promise<Background> {
  const process = host.start(host.heddle(...args, "--node", host.name, "--data-dir", host.dataDir, "--json"));
  await waitFor(`${host.name} to start`, () => process.stdout.includes("\n") || undefined, 30_000);
  await joined(host);
  return process;
}

function http(host: Host, path: string, body?: unknown): string {
  const put = body === undefined ? [] : ["-f", "-X", "PUT", "-d", JSON.stringify(body)];
  return host.run(["curl", "-sS", ...put, `http://127.0.0.1:8500${path}?token=${root}`]);
}

beforeAll(async () => {
  const server = `${h1.address}:8502`;
  const rootFile = join(h1.dataDir, "initial-token");
  mkdirSync(h1.dataDir, { recursive: true });
  writeFileSync(rootFile, `${root}\n`);
  up = await start(h1, "up", "--acl", "deny", "--acl-initial-token-file", rootFile, "--grpc", server);
  const { token } = JSON.parse(h1.run(h1.heddle("token", "create", "--json"))) as { token: string };
  agent = await start(h2, "agent", ...joinLine([h1], token));
});
afterAll(() => lab.dispose());

test("alias checks see only the nodes that the agent's token may read", async () => {
  http(h1, "/v1/acl/policy", { Name: "shown", Rules: 'node "shown" { policy = "read" }' });
  const { SecretID } = JSON.parse(http(h1, "/v1/acl/token", { Policies: [{ Name: "shown" }] }));
  for (const host of [h1, h2]) http(host, "/v1/agent/token/default", { Token: SecretID });
  for (const Node of ["shown", "hidden"]) {
    http(h1, "/v1/catalog/register", {
      Node,
      Address: "10.9.9.9",
      Check: { Name: "disk", Output: `disk of ${Node}` },
    });
    for (const host of [h1, h2]) http(host, "/v1/agent/check/register", { Name: Node, AliasNode: Node });
  }
  for (const host of [h1, h2])
    await expect
      .poll(() => JSON.parse(http(host, "/v1/agent/checks")), { timeout: 15_000 })
      .toMatchObject({
        shown: { Output: expect.stringContaining("disk of shown") },
        hidden: { Status: "critical", Output: expect.stringContaining("may not read it") },
      });
  for (const host of [h1, h2]) {
    http(host, "/v1/agent/token/default", { Token: "" });
    http(host, "/v1/agent/check/register", { Name: "later", AliasNode: "later" });
  }
  http(h1, "/v1/catalog/register", {
    Node: "later",
    Address: "10.9.9.8",
    Check: { Name: "disk", Output: "full" },
  });
  for (const host of [h1, h2])
    await expect
      .poll(() => JSON.parse(http(host, "/v1/agent/checks")).later.Output, {
        timeout: 15_000,
        message: "without a token, they have the rights of DNS",
      })
      .toContain("full");
});

test("without a token, DNS and root find a service, and other users of a node do not", async () => {
  for (const check of ["shown", "hidden", "later"]) http(h1, `/v1/agent/check/deregister/${check}`, "");
  http(h1, "/v1/agent/service/register", { Name: "orders", Address: "10.9.9.7", Tags: ["private"] });
  for (const host of [h1, h2]) {
    await expect
      .poll(() => host.run(["dig", "+short", "-p", "8600", "@127.0.0.1", "orders.service.consul"]).trim())
      .toBe("10.9.9.7");
    expect(host.run(host.heddle("service", "ls"))).toContain("orders");
    for (const path of ["health/service/orders", "catalog/services", "agent/services"])
      for (const header of ["Accept: */*", "X-Heddle-From-Node: true"])
        expect(host.run(["curl", "-s", "-H", header, `127.0.0.1:8500/v1/${path}`])).toMatch(/^(\[]|{})$/);
  }
});

test("a token for a known program reads what that program needs, and writes nothing, also at root's sockets", () => {
  http(h1, "/v1/kv/app/a", 1);
  http(h1, "/v1/kv/other", 1);
  const readable = (program: string) => {
    const token = h1.run(h1.heddle("acl", "token", "create", "--for", program)).trim();
    const curl = (...args: readonly string[]) =>
      h2.tryRun(["curl", "-sf", "--oauth2-bearer", token, ...args]);
    expect(curl("127.0.0.1:8500/v1/health/service/orders").stdout).toContain("private");
    for (const host of [h1, h2])
      for (const command of ["kv rm app/a", "service register --name intruder --port 80"])
        expect(
          host.tryRun(host.heddle(...command.split(" ")), { env: { HEDDLE_TOKEN: token } }).stderr,
        ).toContain("Permission denied");
    const paths = ["agent/self", "agent/metrics", "kv/app/a", "kv/other"];
    return paths.filter((path) => curl(`127.0.0.1:8500/v1/${path}`).status === 0);
  };
  expect(readable("dns")).toEqual([]);
  expect(readable("traefik")).toEqual([]);
  expect(readable("prometheus")).toEqual(["agent/self", "agent/metrics"]);
  expect(readable("consul-template:app/")).toEqual(["kv/app/a"]);
  expect(h1.tryRun(h1.heddle("acl", "token", "create", "--for", "traefik:app/")).stderr).toContain(
    "expected",
  );
  for (const key of ["app/a", "other"]) h1.run(h1.heddle("kv", "rm", key));
});

test("a key with control characters is listed as one printable line", () => {
  http(h1, "/v1/kv/a%0Ab%1B%5B2J", "");
  expect(h1.run(h1.heddle("kv", "ls")).trim()).toBe("a\\nb\\x1b[2J");
});

const fabricStatusAt = (host: Host, token = "") =>
  host.tryRun(host.heddle("status", "--fabric"), { env: token ? { HEDDLE_TOKEN: token } : {} });

test("root on a node gets that node's status without a token, and learns how to get the fabric's", () => {
  const { status, stdout } = fabricStatusAt(h2);
  expect(status).toBe(1);
  expect(stdout).toMatch(/not observed: everything except node h2: .*root on a server, or set HEDDLE_TOKEN/);
  for (const whole of [fabricStatusAt(h1), fabricStatusAt(h2, root)])
    expect(whole.stdout).toContain("ASPECT");
  expect(h2.run(["curl", "-s", "127.0.0.1:8500/v1/heddle/status/fabric"])).toContain("denied");
});

test("an agent without a server writes no token to its response or its log", async () => {
  await up.killHard();
  const answer = http(h2, "/v1/kv/lost");
  expect(answer).toContain("No cluster leader");
  await agent.stop();
  expect(answer + agent.stderr).not.toContain(root);
});

test("after a start without a server, the node describes its problem to root, and to nobody else", async () => {
  h2.start(h2.heddle("agent", "--server", `${h1.address}:8502`, "--node", "h2", "--data-dir", h2.dataDir));
  for (const token of ["", root])
    await expect
      .poll(() => fabricStatusAt(h2, token).stdout, commandPoll)
      .toContain("node h2 reaches no server");
  expect(h2.run(["curl", "-s", "127.0.0.1:8500/v1/heddle/status/fabric"])).not.toContain("problems");
});
