/** Needs Linux: flows of real packets in both families, in a small table and in one that is searched with filters. */
import { execFileSync } from "node:child_process";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, beforeEach, describe, expect, test } from "vitest";
import { familyOf, type Ip, parseIp } from "../../base/addr/index.ts";
import { testDirectory } from "../../test/fixtures/directory.ts";
import { requireSandbox } from "../../test/world.ts";
import { type Flow, type FlowFilter, type Kernel, openKernel } from "../index.ts";
import { filteredFlowsMin } from "./flows.ts";

const run = (script: string) => execFileSync("sh", ["-ec", script], { encoding: "utf8" });
const families = [
  { client: parseIp("192.0.2.1"), service: parseIp("192.0.2.2"), server: parseIp("192.0.2.3") },
  { client: parseIp("fd00::1"), service: parseIp("fd00::2"), server: parseIp("fd00::3") },
] as const;

let kernel: Kernel;

beforeAll(() => {
  requireSandbox();
  for (const ip of families.flatMap(Object.values)) run(`ip address add ${ip} dev lo nodad 2>/dev/null`);
  run(`nft 'table inet t {
    chain zones { type filter hook output priority raw; udp dport 99 ct zone set 7; }
    chain out {
      type nat hook output priority -100
      ip daddr 192.0.2.2 udp dport 53 dnat ip to 192.0.2.3:5353
      ip6 daddr fd00::2 udp dport 53 dnat ip6 to [fd00::3]:5353
    }
  }'`);
  kernel = openKernel();
});
beforeEach(() => kernel.deleteFlows(() => true));
afterAll(() => kernel.close());

/** Returns the client's port. */
async function send(from: Ip, to: Ip, ports: readonly number[]): Promise<number> {
  const socket = createSocket(familyOf(from) === 4 ? "udp4" : "udp6");
  await once(socket.bind(0, from), "listening");
  for (const port of ports) await new Promise((resolve) => socket.send("x", port, to, resolve));
  const { port } = socket.address();
  socket.close();
  return port;
}

async function listed(filters?: readonly FlowFilter[]): Promise<readonly Flow[]> {
  const flows: Flow[] = [];
  await kernel.deleteFlows(
    (flow) => {
      if (flow.protocol === "udp") flows.push(flow);
      return false;
    },
    { filters },
  );
  return flows;
}

test("a search that matches nothing removes the expired flows from the table's count", async () => {
  const count = async () => Number(await kernel.sysctl(["netfilter", "nf_conntrack_count"]));
  const lines = Array.from({ length: 2 * filteredFlowsMin }, (_, at) => {
    const seconds = at % 2 === 0 ? 1 : 900;
    return `-I -p udp -s fd00::1 --sport ${1024 + at} -d fd00::2 --dport 1 -t ${seconds} -u SEEN_REPLY,ASSURED`;
  });
  const file = join(testDirectory(), "flows");
  writeFileSync(file, `${lines.join("\n")}\n`);
  run(`conntrack --load-file ${file} 2>/dev/null`);
  const countAfterSearch = async () => {
    expect(await listed([{ family: 4, client: parseIp("255.255.255.255") }])).toEqual([]);
    return count();
  };
  await expect.poll(countAfterSearch, { interval: 500, timeout: 5000 }).toBe(filteredFlowsMin);
});

describe.each(families)("deleteFlows() with the client $client", ({ client, service, server }) => {
  const family = familyOf(client);

  test("reports the deleted connections, but not those that the rules refuse", async () => {
    const ports: number[] = [];
    const stop = kernel.traffic?.onDeleted?.((page) =>
      ports.push(...page.map((each) => each.destinationPort)),
    );
    await send(client, service, [54, 55]);
    const to = (port: number) => (flow: Flow) => flow.original.destinationPort === port;
    expect(await kernel.deleteFlows(to(54))).toBe(1);
    expect(await kernel.deleteFlows(to(55), { isRefused: true })).toBe(1);
    stop?.();
    expect(ports).toEqual([54]);
  });

  test("deletes the stale flow and no other", async () => {
    const port = await send(client, service, [53, 54]);
    expect(await kernel.deleteFlows(({ original }) => original.destinationPort === 54)).toBe(1);
    expect(await listed()).toEqual([
      {
        protocol: "udp",
        original: { source: client, sourcePort: port, destination: service, destinationPort: 53 },
        reply: { source: server, sourcePort: 5353, destination: client, destinationPort: port },
        isReplied: false,
        isAssured: false,
      },
    ]);
  });

  test("deletes a flow without ports", async () => {
    run(`ping -c1 -I ${client} ${server}`);
    const isEcho = ({ protocol, isReplied }: Flow) => protocol === "other" && isReplied;
    expect(await kernel.deleteFlows(isEcho)).toBe(1);
    expect(await kernel.deleteFlows(isEcho)).toBe(0);
  });

  test("does not offer flows of another zone", async () => {
    await send(client, server, [99]);
    expect(await listed()).toEqual([]);
  });

  test("finds a flow in a large table by each kind of filter", async () => {
    const others = Array.from({ length: 2 * filteredFlowsMin }, (_, i) => 10_000 + i);
    await send(service, client, others);
    const clientPort = await send(client, service, [53]);
    for (const filter of [{ client }, { server }, { destination: service }]) {
      const found = await listed([{ family, ...filter }]);
      expect(found.filter(({ original }) => original.source === client)).toHaveLength(1);
      // Some kernels compare IPv6 addresses wrongly, so none gets them.
      expect(found).toHaveLength(family === 4 ? 1 : others.length + 1);
    }
    const atPort = (direction: "original" | "reply", number: number) =>
      listed([{ family, port: { direction, protocol: "udp", number } }]);
    expect(await atPort("original", 53)).toHaveLength(1);
    expect(await atPort("reply", clientPort)).toContainEqual((await atPort("original", 53))[0]);
    expect(await kernel.deleteFlows(({ original }) => original.source === service)).toBe(others.length);
    expect(await listed()).toHaveLength(1);
  });
});
