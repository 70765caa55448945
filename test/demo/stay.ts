/** The demo that stays up: starts the shop, offers its page on this machine, and injects the faults that are typed. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import { Background, ready } from "../lab/command.ts";
import { faults, type Heal } from "./faults.ts";
import { Script } from "./script.ts";
import { Shop, stayMaxSeconds } from "./shop.ts";

const relay = [process.execPath, join(import.meta.dirname, "relay.ts")];

/** Outside of the sandbox: offers the page at a loopback port while `play` runs, and then removes the demo's files. */
export async function withPage(port: string, play: () => number): Promise<number> {
  if (!/^[1-9]\d{0,4}$/.test(port) || Number(port) > 65_535)
    throw new Error(`offer the page: "${port}" is not a port; use a number from 1 to 65535`);
  const directory = mkdtempSync(join(tmpdir(), "heddle-demo-"));
  const socket = join(directory, "page.sock");
  const outside = new Background(["setpriv", "--pdeathsig", "KILL", ...relay, port, socket]);
  try {
    await ready(outside).catch((cause: unknown) => {
      throw new Error(`offer the page: ${outside.stderr.trim()}; choose another port with --port`, { cause });
    });
    process.env["TMPDIR"] = directory;
    process.env["HEDDLE_DEMO_SOCKET"] = socket;
    // Ctrl-C ends the sandbox. This process stays to remove the files.
    process.on("SIGINT", () => {});
    return play();
  } finally {
    await outside.killHard();
    rmSync(directory, { recursive: true, force: true });
  }
}

/** Inside the sandbox. Returns false if the shop could not start. */
export async function stayUp(port: string, socket: string): Promise<boolean> {
  const shop = new Shop();
  const script = new Script(false);
  await script.step("start etcd, three servers and three agents", async () => {
    await shop.startFabric();
    await ready(shop.h1.start([...relay, socket, "8500"]));
    return shop.hosts.map(({ name }) => name).join(", ");
  });
  await script.step("start a shop and a tenant, with checks, policies and keys", async () => {
    await shop.startServices();
    return [...shop.workloads.keys()].join(", ");
  });
  if (script.results.some(({ ok }) => !ok)) return script.finish();
  process.stdout.write(`
page      http://127.0.0.1:${port}/ui/
commands  cli/heddle status --fabric --http http://127.0.0.1:${port}
          cli/heddle flows --follow --http http://127.0.0.1:${port}
tenant    for the view of the tenant physics, choose "Enter token": ${shop.tenantToken}
${menu()}`);
  const endOfDay = sleep(stayMaxSeconds * 1000, undefined, { ref: false });
  // Without a terminal the input may end at once, and the demo still stays.
  await Promise.race([injectTyped(shop).then((hasQuit) => hasQuit || endOfDay), endOfDay]);
  process.stdin.destroy();
  await shop.lab.dispose();
  return true;
}

function menu(): string {
  const lines = Object.entries(faults).map(([name, { title }]) => `  ${name.padEnd(8)}${title}\n`);
  return `\nType a fault to inject it, and again to heal it. "quit" or Ctrl-C removes everything.\n${lines.join("")}\n`;
}

/** Returns true after "quit", and false at the end of the input. */
async function injectTyped(shop: Shop): Promise<boolean> {
  const injected = new Map<string, Heal>();
  for await (const line of createInterface({ input: process.stdin })) {
    const name = line.trim();
    if (name === "quit") return true;
    const fault = Object.hasOwn(faults, name) ? faults[name] : undefined;
    const heal = injected.get(name);
    if (!fault) {
      process.stdout.write(menu());
    } else if (heal) {
      await heal();
      injected.delete(name);
      process.stdout.write(`healed: ${name}\n`);
    } else {
      injected.set(name, await fault.inject(shop));
      process.stdout.write(`injected: ${fault.title}\n`);
    }
  }
  return false;
}
