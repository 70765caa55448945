/** A server and an agent come back without a person: without spent secrets and over a lossy path. A server without a store ends. */
import { rmSync, writeFileSync } from "node:fs";
import { createServer, type Socket } from "node:net";
import { join } from "node:path";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { testDirectory } from "../fixtures/directory.ts";
import { Background, ready, waitFor } from "../lab/command.ts";
import { heddleCommand } from "../lab/heddle.ts";
import type { Host } from "../lab/host.ts";
import { Lab } from "../lab/lab.ts";
import { joinLine } from "../lab/start.ts";

let lab: Lab;
let s1: Host;
let h1: Host;
let server: Background;
let agent: Background;

const adminToken = () => join(s1.dataDir, "admin.token");
const joinToken = () => join(h1.dataDir, "join.token");

function serverCommand(): readonly string[] {
  const acl = ["--acl", "deny", "--acl-initial-token-file", adminToken()];
  return s1.heddle("server", "--grpc", `${s1.address}:8502`, ...acl, "--data-dir", s1.dataDir, "--json");
}

function agentCommand(): readonly string[] {
  const joining = joinLine([s1], `@${joinToken()}`);
  return h1.heddle("agent", "--node", "h1", "--no-docker", ...joining, "--data-dir", h1.dataDir, "--json");
}

async function started(host: Host, command: readonly string[]): Promise<Background> {
  const process = host.start(command);
  await ready(process);
  return process;
}

/** Resolves when the agent has logged another connection. */
async function connectsAfter(change: () => Promise<unknown>): Promise<void> {
  const connections = () => agent.stderr.split('"msg":"connected"').length;
  const before = connections();
  await change();
  await waitFor("the agent to connect", () => connections() > before, 60_000);
}

beforeAll(() => {
  lab = new Lab();
  s1 = lab.addHost("s1", 1);
  h1 = lab.addHost("h1", 1);
});
afterAll(() => lab?.dispose());

test("the files of the first ACL token and of the join token are required until they are used, and not afterwards", async () => {
  const missing = (name: string) => ({ status: 2, stderr: expect.stringContaining(name) });
  expect(await s1.runAsync(serverCommand())).toMatchObject(missing("admin.token"));
  expect(await h1.runAsync(agentCommand())).toMatchObject(missing("join.token"));
  writeFileSync(adminToken(), "secret");
  server = await started(s1, serverCommand());
  writeFileSync(joinToken(), JSON.parse(s1.run(s1.heddle("token", "create", "--json"))).token);
  for (const round of ["with the files", "without them"]) {
    agent = await started(h1, agentCommand());
    await waitFor(`the agent to connect ${round}`, () => agent.stderr.includes('"msg":"connected"'));
    if (round === "without them") break;
    await Promise.all([agent.stop(), server.stop()]);
    for (const file of [adminToken(), joinToken()]) rmSync(file);
    server = await started(s1, serverCommand());
  }
});

test("an agent connects over a path on which TCP needs its third SYN", async () => {
  const dropFirst = (set: string) =>
    `tcp dport 8502 tcp flags == syn tcp sport != @${set} add @${set} { tcp sport } drop`;
  const set = (name: string) => `set ${name} { type inet_service; flags dynamic, timeout; timeout 10s; };`;
  const chain = `chain in { type filter hook input priority 0; ${dropFirst("once")}; ${dropFirst("twice")}; };`;
  s1.run(["nft", `table ip lossy { ${set("once")} ${set("twice")} ${chain} }`]);
  await connectsAfter(async () => {
    await server.stop();
    server = await started(s1, serverCommand());
  });
  expect(s1.run(["nft", "list", "set", "ip", "lossy", "twice"])).toContain("elements");
});

test("a server that gives up on its store ends, although a member never answers the TLS handshake", async () => {
  const sockets: Socket[] = [];
  const member = createServer((socket) => sockets.push(socket.on("error", () => undefined)));
  await new Promise<void>((resolve) => member.listen(2379, "127.0.0.21", resolve));
  const directory = testDirectory();
  const store = ["--store", "etcd:https://127.0.0.21:2379", "--run-dir", directory, "--data-dir", directory];
  const waiting = new Background(heddleCommand("server", ...store));
  onTestFinished(async () => {
    await waiting.killHard();
    for (const socket of sockets) socket.destroy();
    member.close();
  });
  await waiting.ended;
  expect(waiting.stderr).toContain("STORE_UNAVAILABLE");
}, 90_000);
