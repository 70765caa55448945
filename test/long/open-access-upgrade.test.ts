/** What a fabric of the previous release grants without a token stays until the finish, whose dry run names its users. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { anonymousTokenId } from "../../registry/index.ts";
import { joined } from "../e2e/conditions.ts";
import type { Background } from "../lab/command.ts";
import { createNetwork } from "../lab/docker-fabric.ts";
import { Engine, image } from "../lab/engine.ts";
import { commandPoll } from "../lab/heddle.ts";
import { Lab } from "../lab/lab.ts";
import { askApi } from "../lab/local-api.ts";
import { previous, programOf } from "../lab/releases.ts";
import { startAgent, startServer } from "../lab/start.ts";

/** Starts the server s1 and the agent h1 with the previous release. */
async function openFabric(...serverOptions: readonly string[]) {
  const lab = new Lab();
  const s1 = lab.addHost("s1", 1);
  const h1 = lab.addHost("h1", 1);
  const engine = new Engine(h1);
  onTestFinished(async () => {
    await engine.stop();
    await lab.dispose();
  });
  const program = programOf(previous);
  let server: Background = await startServer(s1, { program, options: serverOptions });
  const { token } = askApi<{ token: string }>(s1, "tokens", { body: {} });
  const docker = ["--docker", engine.socketPath, "--docker-plugin-dir", engine.pluginDir];
  let agent = await startAgent(h1, { program, servers: [s1], token, options: docker });
  await joined(h1);
  const heddle = (...args: readonly string[]) => s1.run(s1.heddle(...args));
  const curl = (path: string, ...more: readonly string[]) =>
    h1.run(["curl", "-s", ...more, `127.0.0.1:8500/v1/${path}`]);
  return {
    h1,
    engine,
    heddle,
    curl,
    dig: (name: string) => h1.run(["dig", "+short", "-p8600", "@127.0.0.1", name]).trim(),
    async restartServer(...options: readonly string[]) {
      await server.stop();
      server = await startServer(s1, { options });
      await expect.poll(() => curl("status/leader")).toMatch(/^"/);
    },
    async restartAgent(...options: readonly string[]) {
      await agent.stop();
      agent = await startAgent(h1, { servers: [s1], options: [...docker, ...options] });
      await joined(h1);
    },
    plan: () => askApi<{ changes: string[] }>(s1, "upgrade").changes.join("\n"),
    finish: () => heddle("upgrade", "finish", "--yes"),
  };
}

/** `heddle init` of the previous release gave the anonymous token these rights. */
async function openAsInit() {
  const fabric = await openFabric("--acl", "deny");
  await fabric.restartServer();
  fabric.heddle("acl", "token", "update", anonymousTokenId, "--templated-policy", "builtin/dns");
  await fabric.restartAgent();
  await expect.poll(() => fabric.curl("catalog/nodes")).toContain("h1");
  return fabric;
}

test("the finish takes the catalog from the anonymous token, and DNS keeps it", async () => {
  const { h1, curl, dig, plan, finish, restartServer } = await openAsInit();
  await expect.poll(plan).toContain("seen: 127.0.0.1 on node h1");
  await restartServer();
  expect(plan()).toContain("seen: 127.0.0.1 on node h1");
  finish();
  await expect.poll(() => curl("catalog/nodes")).toBe("[]");
  expect(dig("h1.node.consul")).toBe(h1.address);
  expect(h1.run(h1.heddle("service", "ls"))).toContain("consul");
});

test("the dry run names a client that only asks its agent", async () => {
  const { h1, plan } = await openAsInit();
  h1.run(["curl", "-s", "--interface", "127.0.0.7", "127.0.0.1:8500/v1/agent/services"]);
  await expect.poll(plan, commandPoll).toContain("127.0.0.7 on node h1");
});

test("the command of the dry run keeps the catalog open", async () => {
  const { curl, heddle, plan, finish } = await openAsInit();
  const [, commands = ""] = /first run `(.*?)`/.exec(plan()) ?? [];
  for (const command of commands.split(" && ")) heddle(...command.split(" ").slice(1));
  expect(plan()).not.toContain("anonymous");
  finish();
  expect(curl("catalog/nodes")).toContain("h1");
});

test("other machines have an agent's default token until the finish, or on purpose", async () => {
  const { h1, heddle, plan, finish, restartServer, restartAgent } = await openFabric("--acl", "deny");
  await restartServer();
  const file = join(h1.dataDir, "default.token");
  writeFileSync(file, heddle("acl", "token", "create", "--for", "traefik"));
  const options = ["--https", "0.0.0.0:8501", "--acl-token-file", file];
  await restartAgent(...options);
  const nodes = () =>
    h1.tryRun(["curl", "-sk", "--noproxy", "*", `https://${h1.address}:8501/v1/catalog/nodes`]).stdout;
  await expect.poll(nodes, commandPoll).toContain("h1");
  await expect
    .poll(plan, commandPoll)
    .toContain(`seen: ${h1.address}. To keep it for all, first add \`plain-http-agent-token`);
  finish();
  await expect.poll(nodes, commandPoll).toBe("[]");
  await restartAgent(...options, "--plain-http-agent-token");
  await expect.poll(nodes, commandPoll).toContain("h1");
});

test("the finish gives DNS no rights that it did not have, and the advised token gives HTTP none", async () => {
  const { h1, curl, heddle, dig, finish, restartServer, restartAgent } = await openFabric("--acl", "deny");
  await restartServer();
  await restartAgent();
  finish();
  heddle("wait");
  await restartAgent();
  expect(dig("h1.node.consul")).toBe("");
  expect(h1.tryRun(h1.heddle("status")).stdout).toContain("give --acl-dns-token-file a token");
  const file = join(h1.dataDir, "dns.token");
  writeFileSync(file, heddle("acl", "token", "create", "--for", "dns"));
  await restartAgent("--acl-dns-token-file", file);
  await expect.poll(() => dig("h1.node.consul")).toBe(h1.address);
  expect(curl("catalog/nodes")).toBe("[]");
  expect(curl("agent/members")).toBe("[]");
});

test("without ACLs, the port changes the network and images register services until the finish", async () => {
  const { engine, curl, plan, finish, restartServer, restartAgent } = await openFabric();
  await engine.start();
  engine.loadImage();
  const run = (name: string, from: string, ...options: readonly string[]) =>
    engine.docker(
      "run",
      "-d",
      "--name",
      name,
      "-p",
      "80",
      "--stop-timeout",
      "1",
      ...options,
      from,
      "/bin/sleep",
      "3600",
    );
  run("variable", image, "-e", "SERVICE_NAME=one");
  engine.docker("commit", "-c", "ENV SERVICE_NAME=", "-c", "LABEL heddle.service=two", "variable", "vendor");
  run("brought", "vendor");
  const services = () =>
    Object.values<{ Service: string }>(JSON.parse(curl("agent/services")))
      .map(({ Service }) => Service)
      .sort();
  await expect.poll(services, commandPoll).toEqual(["one", "two"]);
  await restartServer();
  await restartAgent();
  const create = (name: string) => curl("heddle/networks", "-d", JSON.stringify({ name }));
  expect(create("before")).toContain("pools");
  expect(services()).toEqual(["one", "two"]);
  await expect
    .poll(plan, commandPoll)
    .toMatch(/seen: 127.0.0.1 on node h1.*: variable on h1.*: brought on h1/s);

  finish();
  expect(create("after")).toContain("Permission denied");
  await expect.poll(services, commandPoll).toEqual([]);

  await restartAgent("--registrator-variables");
  run("adopting", "vendor", "-l", "heddle.from-image=true");
  await expect.poll(services, commandPoll).toEqual(["one", "two"]);
  await restartServer("--acl", "allow");
  expect(create("after")).toContain("pools");
});

test("an image's label admits, a member's label is ignored and a CNI key is tolerated until the finish", async () => {
  const { h1, engine, heddle, plan, finish, restartServer, restartAgent } = await openFabric();
  await engine.start();
  engine.loadImage();
  heddle("network", "create", "shop", "--pool", "10.50.0.0/16");
  const policy = join(h1.dataDir, "policy.json");
  const selects = (app: string) => ({ podSelector: { matchLabels: { app } } });
  const head = {
    apiVersion: "networking.k8s.io/v1",
    kind: "NetworkPolicy",
    metadata: { name: "db", namespace: "shop" },
  };
  writeFileSync(
    policy,
    JSON.stringify({ ...head, spec: { ...selects("db"), ingress: [{ from: [selects("web")] }] } }),
  );
  heddle("policy", "apply", policy);
  heddle("wait");
  engine.docker(
    ...createNetwork,
    "--subnet",
    "10.50.0.0/16",
    "-o",
    "com.docker.network.bridge.name=br-shop",
    "shop",
  );
  const run = (name: string, from: string, network: string, ...options: readonly string[]) =>
    engine.docker(
      "run",
      "-d",
      "--name",
      name,
      "--network",
      network,
      "--stop-timeout",
      "0",
      ...options,
      from,
      "/bin/sleep",
      "3600",
    );
  run("db", image, "shop", "-l", "app=db");
  run("owner", image, "shop");
  run("member", image, "container:owner", "-l", "app=db");
  engine.docker("commit", "-c", "LABEL app=web", "owner", "vendor");
  run("brought", "vendor", "shop");
  const reached = () =>
    ["db", "owner"].filter((name) => {
      const ip = engine.docker("inspect", "-f", "{{.NetworkSettings.Networks.shop.IPAddress}}", name);
      return engine.tryDocker("exec", "brought", "/bin/busybox", "ping", "-c1", "-W2", ip).status === 0;
    });
  await restartServer();
  await restartAgent();
  h1.run(h1.heddle("cni", "install", "--bin-dir", h1.binDir, "--conf-dir", h1.confDir));
  const input = JSON.stringify({ cniVersion: "1.1.0", name: "shop", type: "heddle", ipMasq: true });
  const cniStatus = () =>
    h1.tryRun([join(h1.binDir, "heddle")], { input, env: { CNI_COMMAND: "STATUS" } }).stdout;
  expect(cniStatus()).toBe("");
  await expect
    .poll(plan, commandPoll)
    .toMatch(
      /on h1: the CNI list "shop" [^\n]*"ipMasq".*from-image=true`:\n {2}on h1: brought\n.*:\n {2}on h1: owner$/ms,
    );
  await expect.poll(reached, commandPoll).toEqual(["db", "owner"]);

  finish();
  await expect.poll(reached, commandPoll).toEqual([]);
  expect(cniStatus()).toContain("ipMasq");
  // The stored Docker network has an option that a new one may not have.
  run("adopting", "vendor", "shop", "-l", "heddle.from-image=true");
  engine.docker("rm", "-f", "brought");
  engine.docker("rename", "adopting", "brought");
  await expect.poll(reached, commandPoll).toEqual(["db", "owner"]);
});
