/** Tokens on two hosts that deny by default: at agents, at the server behind them, and in DNS. */
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { waitFor } from "../lab/command.ts";
import type { Host } from "../lab/host.ts";
import { TestCluster } from "../lab/test-cluster.ts";

let cluster: TestCluster;
let h1: Host;
let h2: Host;
let root = "";

const anonymous = "00000000-0000-0000-0000-000000000002";
const bearing = (path: string, token: string) => `${path}${path.includes("?") ? "&" : "?"}token=${token}`;

beforeAll(async () => {
  cluster = await TestCluster.open({ hosts: { h1: 1, h2: 2 } });
  h1 = cluster.host("h1");
  h2 = cluster.host("h2");
  await cluster.registered(h2, { ID: "web", Name: "web", Address: "10.1.1.1", Port: 80 });
  await cluster.resolvesAfterBarrier("web.service.consul", ["10.1.1.1"]);
  await restartServer();
  for (const host of [h1, h2]) {
    const put = ["curl", "-s", "-XPUT", "-H", "X-Heddle-From-Node: true"];
    const refusal = () => host.run([...put, "127.0.0.1:8500/v1/acl/bootstrap"]);
    await waitFor("the port to refuse the first token", () =>
      refusal().includes("as root on a server's host"),
    );
  }
  expect(h2.tryRun(h2.heddle("acl", "bootstrap")).stderr).toContain("as root on a server's host");
  root = (cluster.fabric.ask(h1, "acl", "bootstrap") as { SecretID: string }).SecretID;
});
afterAll(() => cluster?.dispose());

async function restartServer(): Promise<void> {
  await cluster.fabric.server.stop();
  await cluster.fabric.startServer("--acl", "deny");
  await cluster.connected();
}

async function statusOf(
  host: Host,
  method: string,
  path: string,
  token: string,
  body?: unknown,
): Promise<number> {
  return (await cluster.http(host, method, token === "" ? path : bearing(path, token), body)).status;
}

async function policy(name: string, rules: string): Promise<void> {
  const { status, body } = await cluster.http(h1, "PUT", bearing("/v1/acl/policy", root), {
    Name: name,
    Rules: rules,
  });
  expect(status, body).toBe(200);
}

async function token(name: string): Promise<{ readonly SecretID: string; readonly AccessorID: string }> {
  const { body } = await cluster.http(h1, "PUT", bearing("/v1/acl/token", root), {
    Policies: [{ Name: name }],
  });
  return JSON.parse(body);
}

async function setToken(kind: string, Token: string): Promise<void> {
  for (const host of [h1, h2])
    expect(await statusOf(host, "PUT", `/v1/agent/token/${kind}`, root, { Token })).toBe(200);
}

describe("two hosts that deny by default", () => {
  test("report the labels of a node's containers only to a token that may read that node", async () => {
    await policy("labels", 'operator = "read"\nnode "h1" { policy = "read" }');
    const path = bearing("/v1/heddle/flows?labels&limit=0", (await token("labels")).SecretID);
    const incomplete = async () => JSON.parse((await cluster.http(h1, "GET", path)).body).incomplete;
    await expect
      .poll(incomplete)
      .toEqual([{ node: "h2", reason: "labels are missing: the token lacks node:read" }]);
  });

  test("hide existing data over HTTP, and in DNS if its token may not read them", async () => {
    for (const host of [h1, h2]) {
      await waitFor(`${host.name} to refuse`, async () => {
        return (await statusOf(host, "GET", "/v1/agent/self", "")) === 403 || undefined;
      });
      expect((await cluster.http(host, "GET", "/v1/agent/services")).body).toBe("{}");
      expect((await cluster.http(host, "GET", "/v1/health/service/web")).body).toBe("[]");
      expect(await statusOf(host, "PUT", "/v1/kv/a", "", "x")).toBe(403);
    }
    await cluster.resolves("web.service.consul", ["10.1.1.1"]);
    await setToken("dns", "anonymous");
    await cluster.resolves("web.service.consul", []);
    await cluster.resolves("h2.node.consul", []);
    expect(h2.tryRun(h2.heddle("ipam", "show")), "root sees the node's own part").toMatchObject({
      status: 0,
      stdout: expect.stringMatching(/^(ADDRESS |no container on this node)/),
      stderr: expect.stringContaining("the pools of the fabric are hidden: the token lacks operator:read"),
    });
  });

  test("honour a token at an agent, with and without a server, until it is revoked", async () => {
    await policy("web", 'service "web" { policy = "write" } key_prefix "web/" { policy = "write" }');
    const { SecretID: secret, AccessorID: accessor } = await token("web");
    const register = (name: string, using: string) =>
      statusOf(h2, "PUT", "/v1/agent/service/register", using, { Name: name, Address: "10.1.1.1", Port: 80 });
    expect(await register("web", secret)).toBe(200);
    expect(await register("db", secret)).toBe(403);
    expect(await register("web", "nobody")).toBe(403);
    expect(await statusOf(h2, "PUT", "/v1/kv/web/a", secret, "x")).toBe(200);
    await cluster.fabric.server.killHard();
    expect(await register("web", secret)).toBe(200);
    expect(await register("db", secret)).toBe(403);
    expect(await register("web", "")).toBe(403);
    expect(await register("web", "never-seen")).toBe(500);
    await restartServer();
    await waitFor(
      "the token to be deleted",
      async () => (await statusOf(h1, "DELETE", `/v1/acl/token/${accessor}`, root)) === 200 || undefined,
    );
    await waitFor("h2 to refuse it", async () => (await register("web", secret)) === 403 || undefined);
  });

  test("apply a changed role and an expiry at an agent", async () => {
    const put = async (path: string, body: object) =>
      JSON.parse((await cluster.http(h1, "PUT", bearing(`/v1/acl/${path}`, root), body)).body);
    const status = ({ SecretID }: { SecretID: string }) =>
      statusOf(h2, "GET", "/v1/agent/service/web", SecretID);
    const { ID } = await put("role", { Name: "deploy", Policies: [{ Name: "web" }] });
    const lasting = await put("token", { Roles: [{ ID }] });
    const brief = await put("token", { Roles: [{ ID }], ExpirationTTL: "1s" });
    await waitFor("the expiry", async () => (await status(brief)) === 403 || undefined);
    expect(await status(lasting)).toBe(200);
    await put(`role/${ID}`, { Name: "deploy" });
    await waitFor("h2 to apply the role", async () => (await status(lasting)) === 403 || undefined);
  });

  test("keep the DNS token, the default token and the recovery token of an agent apart", async () => {
    const statuses = (secret: string) =>
      Promise.all(["agent/self", "acl/tokens"].map((path) => statusOf(h2, "GET", `/v1/${path}`, secret)));
    await setToken("dns", root);
    await cluster.resolves("web.service.consul", ["10.1.1.1"]);
    expect(await statuses("")).toEqual([403, 403]);
    await setToken("default", root);
    await setToken("dns", "anonymous");
    await cluster.resolves("web.service.consul", []);
    expect(await statuses("")).toEqual([200, 200]);
    await setToken("agent_recovery", "rescue");
    expect(await statuses("rescue")).toEqual([200, 403]);
    for (const kind of ["default", "dns", "agent_recovery"]) await setToken(kind, "");
    for (const secret of ["", "rescue"]) expect(await statuses(secret)).toEqual([403, 403]);
  });

  test("immediately serve in DNS the names that its token may read", async () => {
    await setToken("dns", "anonymous");
    await policy("names", 'service "web" { policy = "read" } node_prefix "" { policy = "read" }');
    const path = bearing(`/v1/acl/token/${anonymous}`, root);
    expect((await cluster.http(h1, "PUT", path, { Policies: [{ Name: "names" }] })).status).toBe(200);
    await cluster.resolves("web.service.consul", ["10.1.1.1"]);
    await cluster.resolves("h1.node.consul", [h1.address]);
    expect((await cluster.http(h1, "PUT", path, { Policies: [] })).status).toBe(200);
    await cluster.resolves("web.service.consul", []);
  });

  test("tell root on a node the command that gives it a missing right", () => {
    for (const command of [
      ["node", "ls"],
      ["kv", "put", "hinted", "1"],
    ]) {
      const { stderr } = h2.tryRun(h2.heddle(...command));
      const [, fix = ""] = /set HEDDLE_TOKEN .*`heddle (.*)`/.exec(stderr) ?? [];
      const words = fix.replace("/run/heddle", h1.runDir).split(" ");
      const { SecretID } = JSON.parse(h1.run(h1.heddle(...words, "--json")));
      h2.run(h2.heddle(...command), { env: { HEDDLE_TOKEN: SecretID } });
    }
  });

  test("tell Docker the command that creates its network", async () => {
    const call = (method: string, message: object) =>
      JSON.parse(
        h2.run([
          "curl",
          "-s",
          "--unix-socket",
          `${h2.runDir}/docker.sock`,
          "-d",
          JSON.stringify(message),
          `http://plugin/${method}`,
        ]),
      );
    const create = (): string | undefined => {
      const pool = { AddressSpace: "heddle", Pool: "10.50.0.0/16" };
      const { PoolID } = call("IpamDriver.RequestPool", pool);
      const options = { "heddle.backend": "vxlan", "heddle.policy": "internal", "heddle.label.stage": "dev" };
      const Options = { "com.docker.network.generic": options };
      const { Err } = call("NetworkDriver.CreateNetwork", {
        NetworkID: "a".repeat(64),
        Options,
        IPv4Data: [pool],
        IPv6Data: [],
      });
      if (Err) call("IpamDriver.ReleasePool", { PoolID });
      return Err;
    };
    const [, fix = ""] =
      /run `heddle (.*)` on a server's host, then repeat this command with --subnet 10.50.0.0\/16/.exec(
        create() ?? "",
      ) ?? [];
    expect(fix).toMatch(/^network create net-a{12} --pool 10.50.0.0\/16 /);
    h1.run(h1.heddle(...fix.split(" ")), { env: { HEDDLE_TOKEN: root } });
    await expect.poll(create).toBeUndefined();
  });

  test("name the hidden names in the status of the fabric, to an operator only", async () => {
    const path = "/v1/heddle/status/fabric";
    expect(await statusOf(h2, "GET", path, "")).toBe(403);
    const problems = async () =>
      JSON.parse((await cluster.http(h2, "GET", bearing(path, root))).body).problems;
    await expect
      .poll(problems, { timeout: 20_000 })
      .toMatchObject([{ kind: "names", summary: expect.stringContaining("nodes h1, h2") }]);
  });
});
