/** The status names wrong clocks and tokens that end soon, and each of its fixes works. */
import { randomUUID } from "node:crypto";
import { renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFailed, onTestFinished, test } from "vitest";
import type { FabricStatus } from "../../api/index.ts";
import { ready } from "../lab/command.ts";
import { heddleCommand } from "../lab/heddle.ts";
import type { Host } from "../lab/host.ts";
import { Lab } from "../lab/lab.ts";
import { askApi, componentsOf } from "../lab/local-api.ts";
import { openProduction } from "../lab/production-fabric.ts";

const patiently = { interval: 1000, timeout: 90_000 };
const problemsAt = (host: Host) => askApi<FabricStatus>(host, "status/fabric").problems;
const ownCodes = (host: Host) =>
  componentsOf(host).flatMap(({ problems = [] }) => problems.map(({ code }) => code));

/** Returns a `heddle` whose wall clock `set` moves. TLS keeps the real time, so that connections stay possible. */
function withOwnClock(host: Host) {
  const file = (name: string) => join(host.dataDir, "..", name);
  const set = (aheadMs: number) => {
    writeFileSync(file("ahead.new"), `${aheadMs}`);
    renameSync(file("ahead.new"), file("ahead"));
  };
  set(0);
  writeFileSync(
    file("clock.cjs"),
    `const read = () => Number(require("node:fs").readFileSync("${file("ahead")}", "utf8"));
     const now = Date.now;
     let aheadMs = read();
     setInterval(() => (aheadMs = read()), 200).unref();
     Date.now = () => now() + aheadMs;`,
  );
  const script = `#!/bin/sh\nNODE_OPTIONS="--require ${file("clock.cjs")}" exec ${heddleCommand().join(" ")} "$@"\n`;
  writeFileSync(file("heddle"), script, { mode: 0o755 });
  return { program: file("heddle"), set };
}

test("the status names the server or node whose clock differs, until that clock is set", async () => {
  const cluster = await openProduction();
  onTestFinished(() => cluster.dispose());
  onTestFailed(() => void process.stderr.write(cluster.fabric.logs()));
  const s1 = cluster.host("s1");
  const s3 = cluster.host("s3");
  const n1 = cluster.host("n1");
  const clocks = new Map([s3, n1].map((host) => [host.name, withOwnClock(host)]));
  for (const host of [s3, n1]) {
    await cluster.fabric.kill(host);
    cluster.fabric.programs.set(host, clocks.get(host.name)?.program ?? "");
    await cluster.startAgent(host);
  }
  await expect.poll(() => problemsAt(s1), patiently).toEqual([]);
  for (const [host, kind, aheadMs] of [
    [s3, "server", -240_000],
    [n1, "node", 240_000],
  ] as const) {
    clocks.get(host.name)?.set(aheadMs);
    const fix = expect.stringContaining(`set the clock of ${kind} ${host.name}`);
    await expect.poll(() => ownCodes(host), patiently).toContain("clock-differs");
    await expect.poll(() => problemsAt(s1), patiently).toMatchObject([{ code: "clock-differs", kind, fix }]);
    clocks.get(/clock of \w+ (\w+)/.exec(problemsAt(s1)[0]?.fix ?? "")?.[1] ?? "")?.set(0);
    await expect.poll(() => [problemsAt(s1), ownCodes(host)], patiently).toEqual([[], []]);
  }
}, 400_000);

test("the status warns two months before the tokens of a template, an agent and a set end", async () => {
  const lab = new Lab();
  onTestFinished(() => lab.dispose());
  const host = lab.addHost("h1", 1);
  const clock = withOwnClock(host);
  const write = (name: string, text: string) => {
    writeFileSync(join(host.dataDir, name), text, { mode: 0o600 });
    return join(host.dataDir, name);
  };
  const admin = randomUUID();
  host.token = admin;
  const tokens = `--acl-initial-token-file ${write("admin", admin)} --acl-token-file ${write("agent", admin)}`;
  const places = `--grpc ${host.address}:8502 --data-dir ${host.dataDir} --run-dir ${host.runDir}`;
  const up = host.start(`${clock.program} up --node h1 --acl deny --json ${tokens} ${places}`.split(" "));
  onTestFailed(() => void process.stderr.write(up.stderr));
  await ready(up);
  const heddle = (words: string, token: string = admin) =>
    host.run(host.heddle(...words.split(" ")), { env: { HEDDLE_TOKEN: token } });
  const declaration = write("set.yaml", "set: shop\nkeys:\n  shop/mode: open\n");
  const useNewToken = (options: string) => {
    const { SecretID } = JSON.parse(heddle(`acl token create --policy global-management --json${options}`));
    write("agent", SecretID);
    heddle("reload");
    heddle(`apply ${declaration} --http http://127.0.0.1:8500`, SecretID);
  };
  const endings = () => problemsAt(host).filter(({ code }) => code.endsWith("token-expiring"));

  heddle("token create --ephemeral");
  useNewToken(" --ttl 8760h");
  expect(ownCodes(host).filter((code) => code.endsWith("token-expiring"))).toEqual([]);
  clock.set(305 * 24 * 3600_000);
  const subjects = () => endings().map(({ subject }) => subject);
  await expect.poll(() => subjects().toSorted(), patiently).toEqual(["acl token", "join tokens", "sets"]);
  for (const { summary } of endings()) expect(summary).toContain("expires in 59 days");

  const { fix = "" } = endings().find(({ subject }) => subject === "join tokens") ?? {};
  for (const [, command = ""] of fix.matchAll(/`heddle ([^`]+)`/g)) heddle(command);
  useNewToken("");
  await expect.poll(endings, patiently).toEqual([]);
}, 200_000);
