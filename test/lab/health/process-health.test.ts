/** Each kind of fault fails the common ending. A preloaded script plants it in a real server when that gets SIGUSR2. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterEach, beforeEach, expect, test } from "vitest";
import { type Background, ready, waitFor } from "../command.ts";
import type { Host } from "../host.ts";
import { Lab } from "../lab.ts";
import { ProcessJudge } from "./process-health.ts";

let lab: Lab;
let host: Host;

beforeEach(() => {
  lab = new Lab();
  host = lab.addHost("h1", 1);
});
afterEach(() => lab.dispose());

async function serverAfter(planted: string): Promise<Background> {
  const script = join(lab.directory, "planted.cjs");
  writeFileSync(script, `process.on("SIGUSR2", async () => { ${planted}; console.log("planted"); });`);
  const command = host.heddle("server", "--store", "memory", "--data-dir", host.dataDir, "--json");
  const server = host.start(command, { NODE_OPTIONS: `--require ${script}` });
  await ready(server);
  server.kill("SIGUSR2");
  await waitFor("the planted code", () => server.stdout.includes("planted") || !server.running);
  return server;
}

/** Opens connections that never read. The peer answers and closes them if `isClosed`. */
const connections = (isClosed: boolean) => `
  const net = require("node:net");
  const peer = net.createServer((socket) => ${isClosed} && socket.end("408", () => socket.destroy())).listen(0, "127.0.0.1");
  await require("node:events").once(peer, "listening");
  globalThis.kept = Array.from({ length: 10 }, () => net.connect(peer.address().port, "127.0.0.1").pause());
  await require("node:timers/promises").setTimeout(500)`;

test("a process with further open connections is healthy, and so is one that `heddle down` stops or that refuses to start", async () => {
  await (await serverAfter(connections(false))).killHard();
  const stopped = await serverAfter("");
  await host.runAsync(host.heddle("down", "--data-dir", host.dataDir));
  const refused = host.start(host.heddle("server", "--store", "foo:", "--data-dir", host.dataDir));
  expect([await stopped.ended, await refused.ended]).toEqual([0, 2]);
  await expect(lab.dispose()).resolves.toBeUndefined();
});

test.each([
  ["an exit", "process.exit(1)", "ended with status 1"],
  ["a signal that the test did not send", 'process.kill(process.pid, "SIGKILL")', "ended by SIGKILL"],
  ["an uncaught error", 'throw new Error("a planted error")', /had an uncaught error: .*a planted error/s],
  ["a contained defect", `console.error('{"level":50,"defect":"contained"}')`, "contained a defect"],
  [
    "a second loader of the bundle",
    'const main = process.mainModule.filename; delete require.cache[main]; process.argv.splice(2, 99, "version"); await require(main)',
    "loaded a module twice",
  ],
  ["connections that the peer has closed", connections(true), "leaked 10 descriptors"],
  [
    "a file that is opened again and again",
    'for (let count = 0; count < 40; count++) require("node:fs").openSync(__filename)',
    /leaked \d+ descriptors.*planted\.cjs/,
  ],
])("the ending fails after %s", async (_, planted, fault) => {
  await serverAfter(planted);
  await expect(lab.dispose()).rejects.toThrow(fault);
});

test("an expected fault passes, and hides no other one", async () => {
  const server = await serverAfter(`console.error('error failed  defect=contained'); process.exit(7)`);
  server.expectFault(/^ended with status 7/);
  const { message } = await lab.dispose().then(
    () => new Error("healthy"),
    (error: Error) => error,
  );
  expect(message).toContain("contained a defect");
  expect(message).not.toContain("ended with");
});

test.each([
  ['{"level":50,"defect":"fatal","msg":"x"}', 1],
  ["Node.js v24.21.0", 1],
  ["heddle: unexpected error: TypeError: x", 1],
  ['{"error":{"message":"TypeError: \\"x\\"\\n    at y"}}', 1],
  ['{"error":{"message":"read x: y","code":"CLI_USAGE"}}', 0],
  ['{"level":50,"msg":"request failed"}', 0],
])("the line %s, read in two pieces, is %i faults", (line, count) => {
  const faults: string[] = [];
  const judge = new ProcessJudge((fault) => faults.push(fault));
  for (const piece of [line.slice(0, 9), `${line.slice(9)}\n`]) judge.read(piece);
  expect(faults).toHaveLength(count);
});
