import { afterEach, beforeEach, expect, test } from "vitest";
import { systemClock } from "../../../base/clock/index.ts";
import { FabricError } from "../../../base/errors/index.ts";
import { testDirectory } from "../../../test/fixtures/directory.ts";
import { parseHostPort } from "../host-port.ts";
import { claimRole } from "../pid-file.ts";
import { SharedPorts } from "./shared-ports.ts";

let runDir: string;
/** The holder of each port. */
let holders: Map<number, string>;
let opened: SharedPorts[];

beforeEach(() => {
  runDir = testDirectory();
  holders = new Map();
  opened = [];
});

afterEach(async () => {
  for (const ports of opened) await ports.close();
});

/** Returns a function that ends the process without any cleanup but that of its pid file. */
async function start(role: "agent" | "server", text: string): Promise<() => void> {
  const end = claimRole(runDir, role);
  const log = { info: () => undefined, warn: () => undefined };
  const ports = new SharedPorts({ runDir, clock: systemClock, log });
  opened.push(ports);
  const address = parseHostPort("--http", text);
  await ports[role === "agent" ? "take" : "borrow"](address, async () => {
    if (holders.has(address.port)) throw new FabricError("API_LISTEN", "listen: address in use");
    holders.set(address.port, role);
    return { close: async () => void holders.delete(address.port) };
  });
  return end;
}

test.each([
  ["server", "agent"],
  ["agent", "server"],
] as const)("the agent gets the address when the %s starts before the %s", async (first, second) => {
  await start(first, "127.0.0.1:8500");
  await start(second, "0.0.0.0:8500");
  expect([...holders]).toEqual([[8500, "agent"]]);
});

test("the server keeps an address of its own", async () => {
  await start("server", "127.0.0.1:8510");
  await start("agent", "127.0.0.1:8500");
  expect(Object.fromEntries(holders)).toEqual({ 8500: "agent", 8510: "server" });
});

test("the addresses of a killed agent are free", async () => {
  (await start("agent", "127.0.0.1:8500"))();
  holders.clear();
  await start("server", "127.0.0.1:8500");
  expect([...holders]).toEqual([[8500, "server"]]);
});

test.each(["agent", "server"] as const)("the %s fails when another program has the port", async (role) => {
  holders.set(8500, "consul");
  await expect(start(role, "127.0.0.1:8500")).rejects.toMatchObject({ code: "API_LISTEN" });
});
