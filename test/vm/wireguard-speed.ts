/**
 * Runs in the virtual machine: the kernel's WireGuard between containers of two nodes, beside the same tunnel by hand.
 * Encryption runs in threads of the kernel, so the whole machine's clock counts, at 10⁹ instructions per second.
 */
import assert from "node:assert/strict";
import { release, tmpdir } from "node:os";
import { compileDriver } from "../bench/packets/driver.ts";
import { wireguard } from "../bench/path/wireguard.ts";
import { benchRow } from "../bench/result.ts";
import { tryRun, waitFor } from "../lab/command.ts";

/** A turn of requests is so short that the periodic work of an agent can spoil it. */
const rounds = { stream: 3, requests: 15 } as const;
const works = { stream: "gbit", requests: "requests" } as const;

const cleanup = new AsyncDisposableStack();
const sides = [await wireguard.byHeddle(cleanup), await wireguard.byHand(cleanup)];
for (const { sender, address } of sides)
  await waitFor(`a ping to ${address}`, () => sender.run(["ping", "-c1", "-W1", address]));
assert.equal(tryRun(["pgrep", "-x", "wireguard-go"]).status, 1, "the kernel has no WireGuard");

const driver = compileDriver(tmpdir(), "CLOCK_MONOTONIC");
const paths = sides.map(({ sender, receiver, address }) => ({ client: sender, server: receiver, address }));
for (const work of ["stream", "requests"] as const) {
  const [heddle = [], byHand = []] = driver(work, rounds[work], paths);
  const row = benchRow({
    metric: `wireguard_${works[work]}_per_billion_instructions`,
    heddle,
    peers: { "by hand": byHand },
    isPaired: true,
    ...(work === "stream" && { budget: 0.97, bound: "at least" }),
  });
  process.stdout.write(`Linux ${release()}: ${JSON.stringify(row)}\n`);
}
// The machine ends now, so nothing needs a purge.
process.exit(0);
