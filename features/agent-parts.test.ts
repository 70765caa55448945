/** The agent's list with one more part, on an in-memory kernel and a real server. */
import { existsSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { gauge } from "../api/index.ts";
import { parseCidr, parseIp } from "../base/addr/index.ts";
import { systemClock } from "../base/clock/index.ts";
import { type AgentPart, agentPart } from "../daemon/agent/agent-part.ts";
import { dataplanePart } from "../daemon/agent/dataplane/part.ts";
import { dnsPart, ownServerPart } from "../daemon/agent/index.ts";
import { purgeParts } from "../daemon/agent/node/purge.ts";
import type { Log } from "../daemon/process/log.ts";
import type { AgentOptions, ServerOptions } from "../daemon/process/options.ts";
import { assertOrder, Parts } from "../daemon/process/part.ts";
import { Teardown } from "../daemon/process/teardown.ts";
import { runServer } from "../daemon/server/server.ts";
import { applyAll } from "../kernel/index.ts";
import { announcedTable } from "../overlay/index.ts";
import { MemoryKernel } from "../test/fakes/kernel/memory-kernel.ts";
import { agentParts } from "./agent-parts.ts";
import { registrarPart } from "./docker/part.ts";
import { serverParts } from "./server-parts.ts";

const prefix = parseCidr("198.51.100.0/24");

const beaconPart = agentPart({
  name: "beacon",
  needs: { dataplane: dataplanePart },
  open: ({ options }, { dataplane }) => ({
    start: () => writeFileSync(join(options.runDir, "beacon"), prefix),
    desired: (state) => ({ ...state, announced: [...(state.announced ?? []), { cidr: prefix, metric: 1 }] }),
    status: () => [{ name: "beacon", state: "ok", summary: `${dataplane.view.networks.size} networks` }],
    metrics: () => [gauge("heddle.beacons", "Beacons of this node", 1)],
  }),
  purge: ({ runDir }) => ({ files: [join(runDir, "beacon")] }),
});

/** The parts after the data plane bind ports or run programs. */
const list = [...agentParts.slice(0, agentParts.indexOf(dataplanePart) + 1), beaconPart];
const quiet = () => undefined;
const log = { debug: quiet, info: quiet, warn: quiet, error: quiet } as unknown as Log;

async function startNode() {
  const directory = mkdtempSync(join(tmpdir(), "heddle-parts-"));
  const teardown = new Teardown();
  onTestFinished(async () => {
    await teardown.run();
    rmSync(directory, { recursive: true });
  });
  const kernel = new MemoryKernel();
  kernel.addDevice("eth0");
  await applyAll(kernel, [{ op: "address.put", link: "eth0", ip: parseIp("192.0.2.10"), prefix: 24 }]);
  const directories = { dataDir: directory, runDir: directory };
  const common = {
    ...directories,
    datacenter: "dc1",
    http: { ip: parseIp("127.0.0.1"), port: 0 },
    insecure: true,
    log,
  };
  const ofServer: ServerOptions = { ...common, store: "memory", defaultPool: [parseCidr("10.9.0.0/16")] };
  const server = await runServer(serverParts, ofServer, teardown);
  const options = {
    ...common,
    servers: [server.localAddress],
    node: "n1",
    nodeMeta: {},
    advertise: "192.0.2.10",
    zone: "a",
    vxlanPort: 4789,
    wireguard: { port: 51873, isRelay: false },
    servicesDir: join(directory, "services"),
  } as unknown as AgentOptions;
  const parts = await Parts.run(list, {
    options,
    kernel,
    tables: [],
    startServer: undefined,
    clock: systemClock,
    log,
    teardown,
  });
  const announced = async () => (await kernel.routes({ table: announcedTable })).map(({ to }) => to);
  await expect.poll(announced, { timeout: 20_000 }).toEqual([prefix]);
  return {
    parts,
    announced,
    file: join(directory, "beacon"),
    purge: async (purged: readonly AgentPart[], isDryRun: boolean) => {
      await teardown.run();
      return purgeParts(purged, kernel, { ...directories, isDryRun });
    },
  };
}

test("a new part brings its status, metric, kernel state and purge", async () => {
  const { parts, announced, file, purge } = await startNode();
  expect((await parts.status()).at(-1)).toEqual({ name: "beacon", state: "ok", summary: "1 networks" });
  expect((await parts.metrics()).at(-1)).toMatchObject({ name: "heddle.beacons", values: [{ value: 1 }] });

  const plan = await purge(list, true);
  expect(plan).toContain(`rm ${file}`);
  expect(await announced()).toEqual([prefix]);
  expect(await purge(list, false)).toEqual(plan);
  expect(await announced()).toEqual([]);
  expect(existsSync(file)).toBe(false);
});

test.each<[string, NonNullable<AgentPart["purge"]>]>([
  ["plan", () => Promise.reject(new Error("broken"))],
  ["undo", () => ({ undo: () => Promise.reject(new Error("broken")) })],
])("a part that fails to %s does not stop the purge of the others, and files stay", async (_, broken) => {
  const { announced, file, purge } = await startNode();
  const parts = [...list, agentPart({ name: "other", open: () => ({}), purge: broken })];
  expect(await purge(parts, true)).toEqual(expect.arrayContaining([`rm ${file}`, "# other: broken"]));
  await expect(purge(parts, false)).rejects.toMatchObject({
    code: "DAEMON_PURGE_INCOMPLETE",
    message: expect.stringContaining("other: broken"),
  });
  expect(await announced()).toEqual([]);
  expect(existsSync(file)).toBe(true);
});

test("every part of the agent stands after the parts that it needs", () => {
  expect(() => assertOrder(agentParts)).not.toThrow();
});

test("DNS opens before the parts that wait for the store and for Docker", () => {
  for (const slow of [ownServerPart, registrarPart])
    expect(agentParts.indexOf(slow)).toBeGreaterThan(agentParts.indexOf(dnsPart));
});
