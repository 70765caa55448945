/** A file system or a reader of the log that stops answering does not stop the process. */
import { closeSync, constants, mkdtempSync, openSync, readSync, rmSync, writeSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { Background, run, waitFor } from "../lab/command.ts";
import type { Host } from "../lab/host.ts";
import { Lab } from "../lab/lab.ts";
import { componentsOf } from "../lab/local-api.ts";

const directory = mkdtempSync(join(tmpdir(), "heddle-stalls-"));
const share = join(directory, "share");
const log = join(directory, "log");
let lab: Lab;
let host: Host;
let pipe: number;

const problems = () => componentsOf(host).filter(({ state }) => state !== "ok");

/** Registers a service with a check whose change is logged, and waits for its name. */
async function serves(name: string): Promise<void> {
  const put = (path: string, body = "") =>
    host.run(["curl", "-sSf", "-m", "15", "-XPUT", "-d", body, `127.0.0.1:8500/v1/agent/${path}`]);
  put("service/register", JSON.stringify({ Name: name, Address: "192.0.2.1", Check: { TTL: "10m" } }));
  put(`check/pass/service:${name}`);
  const dig = ["dig", "+short", "+tries=1", "@127.0.0.1", "-p", "8600", `${name}.service.consul`];
  await waitFor(`the name of ${name}`, () => host.run(dig).includes("192.0.2.1"));
}

/** Repeats a read or a write of the pipe until it would have to wait. */
function untilBlocked(step: () => void): void {
  expect(() => {
    for (let times = 0; times < 1_000_000; times++) step();
  }).toThrow("EAGAIN");
}

beforeAll(async () => {
  run(["mkdir", share]);
  run(["mkfifo", log]);
  pipe = openSync(log, constants.O_RDWR | constants.O_NONBLOCK);
  lab = new Lab();
  host = lab.addHost("h1", 1);
  const flags = ["--no-docker", "--data-dir", host.dataDir, "--services-dir", join(share, "services")];
  host.start(["sh", "-c", 'exec "$@" 2>"$0"', log, ...host.heddle("up", "--node", "h1", ...flags)]);
  await waitFor("a healthy node", () => problems().length === 0);
});
afterAll(async () => {
  await lab?.dispose();
  closeSync(pipe);
  rmSync(directory, { recursive: true });
});

test("a process serves while nobody reads its log, and the reader gets the lines later", async () => {
  untilBlocked(() => writeSync(pipe, "\n"));
  await serves("web");
  let text = "";
  const chunk = Buffer.alloc(65_536);
  await waitFor("the line of the check", () => {
    untilBlocked(() => {
      text += chunk.toString("utf8", 0, readSync(pipe, chunk));
    });
    return text.includes("service:web");
  });
});

test("a process serves while the share of its definitions hangs, and its status names that folder", async () => {
  // Nobody reads this descriptor of FUSE, so every access waits until the program ends.
  const mounting =
    'exec 3<>/dev/fuse; mount -i -t fuse -o fd=3,rootmode=40000,user_id=0,group_id=0 hung "$0"';
  const hung = new Background(["sh", "-ec", `${mounting}; echo mounted; exec sleep 300`, share]);
  try {
    await waitFor("the mount", () => hung.stdout.includes("mounted"));
    await expect
      .poll(problems, { interval: 2000 })
      .toMatchObject([{ name: "definitions", summary: expect.stringContaining("has not answered") }]);
    await serves("db");
  } finally {
    await hung.killHard();
    run(["umount", "--no-canonicalize", "-l", share]);
  }
  await expect.poll(problems).toEqual([]);
});
