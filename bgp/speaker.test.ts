/** The life of a real BIRD: started, reloaded, started again after its end, left running by the agent, and stopped. */
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { parseIp, parseIpv4 } from "../base/addr/index.ts";
import { systemClock } from "../base/clock/index.ts";
import { MemoryKernel } from "../test/fakes/kernel/memory-kernel.ts";
import { testDirectory } from "../test/fixtures/directory.ts";
import { requireSandbox } from "../test/world.ts";
import type { SpeakerDesired } from "./configuration.ts";
import { bgpLimits } from "./limits.ts";
import { defineBgpPeer } from "./peer.ts";
import { peeringsOf } from "./peering.ts";
import { BgpSpeaker } from "./speaker.ts";

requireSandbox();

let directory: string;
let events: string[];
let speaker: BgpSpeaker;

function open(): BgpSpeaker {
  return new BgpSpeaker({
    directory,
    clock: systemClock,
    kernel: new MemoryKernel(),
    announced: { table: 7072, protocol: 72 },
    log: (event) => events.push(event.kind === "started" && event.recovers ? "recovered" : event.kind),
  });
}

beforeEach(() => {
  directory = testDirectory();
  events = [];
  speaker = open();
});
afterEach(async () => {
  speaker.setDesired(undefined);
  await expect.poll(() => readdirSync(directory)).toEqual([]);
  await speaker.close();
});

const self = { name: "a", zone: "", underlay: [parseIp("10.1.0.2")] };

function withPeers(...names: readonly string[]): () => Promise<SpeakerDesired> {
  const peers = names.map((name, i) => defineBgpPeer({ name, address: `10.1.0.${i + 10}`, as: 65_000 }));
  const peerings = peeringsOf(peers, self, [], () => true);
  const precedence = { hostRoutes: [], laterRoutes: [], ownBlocks: [], essential: [], pools: [] };
  return async () => ({
    routerId: parseIpv4("10.1.0.2"),
    families: [4],
    peerings,
    addresses: [],
    refused: [],
    precedence,
  });
}

const pid = () => Number(readFileSync(join(directory, "bird.pid"), "utf8"));

/** A process that has ended but is still in the process table has no command line. */
function isRunning(process: number): boolean {
  const file = `/proc/${process}/cmdline`;
  return existsSync(file) && readFileSync(file, "utf8") !== "";
}

async function isIn(...expected: readonly string[]): Promise<void> {
  await expect.poll(() => events).toEqual(expected);
}

test("starts BIRD for the first peer, reloads it for others, and stops it without any", async () => {
  speaker.setDesired(withPeers("tor1"));
  await isIn("started");
  const first = pid();
  speaker.setDesired(withPeers("tor1", "tor2"));
  await isIn("started", "reloaded");
  expect(pid()).toBe(first);
  expect(isRunning(first)).toBe(true);
  expect((await speaker.status())?.sessions.map(({ peer }) => peer)).toEqual(["tor1", "tor2"]);
  speaker.setDesired(withPeers("tor1", "tor2"));
  expect((await speaker.status())?.problem).toBeUndefined();
  speaker.setDesired(undefined);
  await isIn("started", "reloaded", "stopped");
  await expect.poll(() => isRunning(first)).toBe(false);
});

test("starts a killed BIRD again after a pause, and it asks its peers to keep their routes", async () => {
  using sleep = vi.spyOn(systemClock, "sleep");
  speaker.setDesired(withPeers("tor1"));
  await isIn("started");
  process.kill(pid(), "SIGKILL");
  await isIn("started", "ended", "recovered");
  expect(sleep.mock.calls).toEqual([[bgpLimits.birdRestartPauseMs]]);
});

test("leaves BIRD running when the agent ends, and takes it over at the next start", async () => {
  speaker.setDesired(withPeers("tor1"));
  await isIn("started");
  const first = pid();
  await speaker.close();
  speaker = open();
  speaker.setDesired(withPeers("tor1"));
  await isIn("started", "reloaded");
  expect(pid()).toBe(first);
});
