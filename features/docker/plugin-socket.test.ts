import { existsSync, mkdirSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { beforeEach, expect, test } from "vitest";
import { MemoryStore } from "../../store/index.ts";
import { ManualClock } from "../../test/fakes/manual-clock.ts";
import { testDirectory } from "../../test/fixtures/directory.ts";
import { DockerJournal } from "./driver/journal.ts";
import { driverComponent } from "./driver-component.ts";
import { PluginSocket } from "./plugin-socket.ts";

let run: string;
let engineDir: string;

beforeEach(() => {
  run = testDirectory();
  engineDir = join(run, "docker");
});

async function createFile(path: string): Promise<void> {
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, "");
}

async function start(journal = new MemoryStore(), listen = createFile) {
  const clock = new ManualClock();
  const directory = join(engineDir, "plugins");
  const log = { warn: () => undefined };
  const socket = new PluginSocket({ directory, isConfigured: false, listen, journal, clock, log });
  await socket.start();
  return { socket, clock };
}

test("the socket appears when an engine starts after the agent, and not before", async () => {
  const { socket, clock } = await start();
  await clock.advance(10_000);
  expect(existsSync(engineDir)).toBe(false);
  mkdirSync(engineDir);
  await clock.advance(1000);
  await socket.stop();
  expect(existsSync(socket.path)).toBe(true);
});

test("after a reboot the socket is there before the engine starts", async () => {
  const journal = new MemoryStore();
  mkdirSync(engineDir);
  await start(journal);
  rmSync(engineDir, { recursive: true });
  expect(existsSync((await start(journal)).socket.path)).toBe(true);
});

test("a socket that was removed is created again", async () => {
  mkdirSync(engineDir);
  const { socket, clock } = await start();
  rmSync(socket.path);
  await clock.advance(1000);
  await socket.stop();
  expect(existsSync(socket.path)).toBe(true);
});

test("status names the cause and the fix when the socket cannot be created", async () => {
  mkdirSync(engineDir);
  const { socket } = await start(new MemoryStore(), () => Promise.reject(new Error("read-only file system")));
  const journal = await DockerJournal.open(new MemoryStore());
  const facts = {
    journal,
    ownSocket: "docker.sock",
    pluginSocket: socket,
    waiting: [],
    fabricNetwork: () => undefined,
    isReadingOptions: false,
    canAllocate: true,
  };
  expect(driverComponent(facts)).toMatchObject({
    state: "degraded",
    summary: "Docker cannot find the plugin (read-only file system); run `heddle docker install`",
  });
});
