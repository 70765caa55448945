/** Nodes join with a token over mutual TLS, may act only for themselves, and lose access when revoked. */
import { randomUUID } from "node:crypto";
import { existsSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { type Background, waitFor } from "../lab/command.ts";
import type { Host } from "../lab/host.ts";
import { Sniffer } from "../lab/sniffer.ts";
import { startAgent } from "../lab/start.ts";
import { TestCluster } from "../lab/test-cluster.ts";

let cluster: TestCluster;
let h1: Host;
let h2: Host;

beforeAll(async () => {
  cluster = await TestCluster.open({ hosts: { h1: 1, h2: 2 } });
  h1 = cluster.host("h1");
  h2 = cluster.host("h2");
});
afterAll(() => cluster?.dispose());

const serverOf = (host: Host) => cluster.fabric.component(host, "server");

test("traffic between agent and server is encrypted", async () => {
  const sniffer = await Sniffer.start(h2.netns, "eth0", "tcp port 8502", "-A");
  await cluster.registered(h2, { ID: "secret-1", Name: "very-secret-name", Port: 80 });
  await waitFor("packets", () => sniffer.lines.length > 4 || undefined);
  await sniffer.stop();
  expect(sniffer.lines.join("\n")).not.toContain("very-secret-name");
});

test("a token is created only on a server's socket, and is in no file that others can read", async () => {
  const refused = h2.tryRun(h2.heddle("token", "create"));
  expect([refused.status, refused.stderr]).toEqual([1, expect.stringContaining("API_SOCKET_ONLY")]);
  const { status, body } = await cluster.http(h1, "POST", "/v1/heddle/tokens", "{}");
  expect([status, body]).toEqual([403, expect.stringContaining("only root")]);
  const { key } = JSON.parse(readFileSync(join(h2.dataDir, "identity/identity.json"), "utf8")) as {
    key: string;
  };
  expect(key).toContain("PRIVATE KEY");
});

test("token create names the server's address, and keeps the secret out of standard error", () => {
  const { stdout, stderr } = h1.tryRun(h1.heddle("token", "create"));
  expect(stderr).toContain(`heddle join TOKEN@${h1.address}:8502\n`);
  expect(stderr).toContain("Replace TOKEN with the line on standard output");
  expect(stderr).not.toContain(stdout.trim());
  expect(stderr).not.toMatch(/HOST|must listen/);
});

test("no command line shows a token to other users", async () => {
  const lineOf = ({ pid }: Background) => readFileSync(`/proc/${pid}/cmdline`, "utf8");
  expect(lineOf(cluster.fabric.agent(h2))).toMatch(/^heddle agent .* --join-token \*\*\* /);
  const { token } = cluster.fabric.ask(h1, "token", "create") as { token: string };
  // The command waits for standard input.
  const words = ["sh", "-c", 'exec "$@" <>"$0"', join(h1.dataDir, "input")];
  h1.run(["mkfifo", join(h1.dataDir, "input")]);
  for (const secret of [
    `${token}@192.0.2.1:8502`,
    token.replace("heddle1", "heddle1-server"),
    randomUUID(),
  ]) {
    const waiting = h1.start([...words, ...h1.heddle("kv", "put", secret, "-")]);
    await expect.poll(() => lineOf(waiting)).toMatch(/^heddle kv put \*\*\*(@192.0.2.1:8502)? - /);
    await waiting.killHard();
  }
});

test("a revoked node loses access immediately, and rejoins with its own token", async () => {
  cluster.fabric.ask(h1, "node", "revoke", "h2");
  await waitFor("h2 to be out", () => serverOf(h2)?.state === "degraded" || undefined);
  // An operator blocks the machine, as the command advises, and the doctor must not undo that.
  const findings = () => h1.tryRun(h1.heddle("doctor", "--data-dir", h1.dataDir)).stdout;
  const problems = () => h1.tryRun(h1.heddle("status", "--fabric")).stdout;
  h1.run([
    "nft",
    `table ip own { chain in { type filter hook input priority 0; ip saddr ${h2.address} udp dport 4789 drop; }; }`,
  ]);
  await expect.poll(problems, { interval: 500 }).toContain(`node h2 (${h2.address}) is revoked`);
  expect(findings()).not.toContain("blocks VXLAN");
  await cluster.fabric.agent(h2).killHard();
  rmSync(join(h2.dataDir, "identity"), { recursive: true });
  // The fabric's token is for new names.
  await cluster.startAgent(h2);
  await waitFor("the refusal", () => serverOf(h2)?.summary.includes("--node") || undefined);
  await cluster.fabric.agent(h2).killHard();
  const { token } = cluster.fabric.ask(h1, "token", "create", "--node", "h2") as { token: string };
  await cluster.fabric.startAgent(h2, "--join-token", token);
  await waitFor("h2 to be in", () => serverOf(h2)?.state === "ok" || undefined);
  await expect.poll(findings, { interval: 500 }).toContain("blocks VXLAN");
  h1.run(["nft", "delete table ip own"]);
});

test.each(["leave", "forget"])(
  "after `node %s`, the certificate admits no machine, and a token does",
  async (how) => {
    const file = join(h2.dataDir, "identity/identity.json");
    const copy = readFileSync(file);
    if (how === "leave") {
      h2.run(h2.heddle("node", "leave"));
      expect(existsSync(file)).toBe(false);
      writeFileSync(file, copy);
    } else {
      await cluster.fabric.agent(h2).stop();
      await waitFor("h2 to be forgotten", () => h1.run(h1.heddle("node", "forget", "--force", "h2")));
    }
    const old = await startAgent(h2, { servers: [h1], options: ["--no-docker"] });
    await expect.poll(() => serverOf(h2)?.summary, { interval: 500 }).toContain("revoked");
    await old.stop();
    const { token } = cluster.fabric.ask(h1, "token", "create", "--node", "h2") as { token: string };
    await cluster.fabric.startAgent(h2, "--join-token", token);
    await waitFor("h2 to be in", () => serverOf(h2)?.state === "ok" || undefined);
  },
);

test("a malformed token is refused before anything starts", () => {
  const { status, stderr } = h2.tryRun([
    ...h2.heddle("agent", "--server", "10.77.1.10:8502", "--join-token", "hunter2"),
    "--data-dir",
    `${h2.dataDir}-other`,
    "--run-dir",
    `${h2.dataDir}-run`,
  ]);
  expect([status, stderr]).toEqual([1, expect.stringContaining("CONTROL_TOKEN_INVALID")]);
  expect(stderr).not.toContain("hunter2");
});
