/** A node's underlay address over time, on the in-memory kernel. */
import { mkdtempSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterEach, describe, expect, test, vi } from "vitest";
import { type Ip, parseCidr, parseIp } from "../../../base/addr/index.ts";
import { applyAll, type KernelOperation } from "../../../kernel/index.ts";
import { MemoryKernel } from "../../../test/fakes/kernel/memory-kernel.ts";
import { ManualClock } from "../../../test/fakes/manual-clock.ts";
import { suiteDirectory } from "../../../test/fixtures/directory.ts";
import { NodeUnderlay, type NodeUnderlayOptions } from "./underlay.ts";

const log = { info: vi.fn(), warn: vi.fn() };
const old = parseIp("192.0.2.10");
const next = parseIp("192.0.2.20");
const address = (op: "address.put" | "address.delete", ip: Ip, link = "eth0"): KernelOperation => ({
  op,
  link,
  ip,
  prefix: 24,
});
const defaultBy = (via: string, link = "eth0"): KernelOperation => ({
  op: "route.put",
  route: {
    to: parseCidr(via.includes(":") ? "::/0" : "0.0.0.0/0"),
    link,
    via: parseIp(via),
    type: "unicast",
    protocol: 3,
    table: 254,
  },
});

let following: NodeUnderlay | undefined;
afterEach(() => following?.close());

async function start(
  operations: readonly KernelOperation[],
  advertise?: string,
  more: Partial<NodeUnderlayOptions> = {},
) {
  await following?.close();
  const clock = new ManualClock();
  const kernel = new MemoryKernel({ clock });
  for (const name of ["eth0", "eth1"]) kernel.addDevice(name);
  await applyAll(kernel, operations);
  const underlay = await NodeUnderlay.open({
    kernel,
    clock,
    log,
    ...more,
    ...(advertise !== undefined && { advertise }),
  });
  following = underlay;
  const notified: string[] = [];
  underlay.onChange((addresses) => notified.push(addresses.join()));
  underlay.remember();
  underlay.follow();
  await clock.advance(1000);
  return {
    underlay,
    notified,
    /** Applies changes to the host, then advances the clock. */
    change: async (ms: number, ...changes: readonly KernelOperation[]) => {
      await applyAll(kernel, changes);
      await clock.advance(ms);
    },
    state: () => underlay.component(false).state,
  };
}

describe("NodeUnderlay", () => {
  test("reports a new address within a second", async () => {
    const { underlay, notified, change, state } = await start([
      address("address.put", old),
      defaultBy("192.0.2.1"),
    ]);
    expect(underlay.addresses).toEqual([old]);
    await change(1000, address("address.delete", old), address("address.put", next), defaultBy("192.0.2.1"));
    expect(underlay.addresses).toEqual([next]);
    expect(notified).toEqual([next]);
    expect(state()).toBe("ok");
  });

  test("keeps the last address during a gap, and reports its loss", async () => {
    const { underlay, notified, change, state } = await start([
      address("address.put", old),
      defaultBy("192.0.2.1"),
    ]);
    await change(60_000, address("address.delete", old));
    expect(underlay.addresses).toEqual([old]);
    expect(state()).toBe("degraded");
    await change(1000, address("address.put", old), defaultBy("192.0.2.1"));
    expect([notified, state()]).toEqual([[], "ok"]);
  });

  test("uses the address of another link only when its own one stays missing", async () => {
    const other = parseIp("10.0.0.1");
    const { underlay, change } = await start([
      address("address.put", old),
      defaultBy("192.0.2.1"),
      address("address.put", other, "eth1"),
    ]);
    await change(5000, address("address.delete", old));
    expect(underlay.addresses).toEqual([old]);
    await change(15_000);
    expect(underlay.addresses).toEqual([other]);
  });

  test("keeps its IPv4 address during a gap in which only IPv6 is available", async () => {
    const ipv6 = parseIp("2001:db8::10");
    const { underlay, notified, change, state } = await start([
      address("address.put", old),
      defaultBy("192.0.2.1"),
      address("address.put", ipv6, "eth1"),
      defaultBy("2001:db8::1", "eth1"),
    ]);
    expect(underlay.addresses).toEqual([old, ipv6]);
    await change(60_000, address("address.delete", old));
    expect([underlay.addresses, state()]).toEqual([[old, ipv6], "degraded"]);
    await change(1000, address("address.put", next), defaultBy("192.0.2.1"));
    expect([notified, state()]).toEqual([[`${next},${ipv6}`], "ok"]);
  });

  test("starts without an address, and uses the first one that appears", async () => {
    const { underlay, notified, change, state } = await start([]);
    expect([underlay.addresses, state()]).toEqual([["127.0.0.1"], "degraded"]);
    expect(underlay.component(true).state).toBe("ok");
    await change(1000, address("address.put", old), defaultBy("192.0.2.1"));
    expect([notified, state()]).toEqual([[old], "ok"]);
  });

  test("keeps the address set by the operator, and waits for it on a host without any", async () => {
    const { underlay, change, state } = await start([], old);
    expect([underlay.addresses, state()]).toEqual([[old], "degraded"]);
    await change(1000, address("address.put", next), defaultBy("192.0.2.1"));
    expect([underlay.addresses, state()]).toEqual([[old], "degraded"]);
    await change(1000, address("address.put", old));
    expect([underlay.addresses, state()]).toEqual([[old], "ok"]);
  });

  test("refuses to advertise an address that the host does not have", async () => {
    await expect(start([address("address.put", old)], next)).rejects.toMatchObject({
      code: "DAEMON_OPTION_INVALID",
    });
  });
});

describe("NodeUnderlay with servers and a data directory", () => {
  const root = suiteDirectory();
  const nat = [address("address.put", parseIp("10.0.2.15"), "eth1"), defaultBy("10.0.2.2", "eth1")];
  const own = address("address.put", old);
  const node = () => ({ dataDir: mkdtempSync(join(root, "data-")), servers: ["192.0.2.5"] });

  test("takes the link that leads to the servers, and at the next boot waits for it", async () => {
    const { dataDir, servers } = node();
    expect((await start([...nat, own], undefined, { dataDir, servers })).underlay.addresses).toEqual([old]);
    const { underlay, change, notified, state } = await start(nat, undefined, { dataDir });
    expect([underlay.addresses, underlay.has(old), state()]).toEqual([[old], false, "degraded"]);
    await change(5000, own);
    expect([notified, state()]).toEqual([[], "ok"]);
  });

  test("returns to that link if it comes after the wait", async () => {
    const options = node();
    await start([...nat, own], undefined, options);
    const { change, notified } = await start(nat, undefined, options);
    await change(15_000);
    await change(1000, address("address.put", next));
    expect(notified).toEqual(["10.0.2.15", next]);
  });

  test("does not take IPv6 at a boot only because it comes first", async () => {
    const options = node();
    const ipv6 = [address("address.put", parseIp("2001:db8::10")), defaultBy("2001:db8::1")];
    await start([own, defaultBy("192.0.2.1")], undefined, options);
    const { underlay, change } = await start(ipv6, undefined, options);
    expect(underlay.addresses).toEqual([old]);
    await change(15_000);
    expect(underlay.addresses).toEqual(["2001:db8::10"]);
  });

  test("waits for an address of the operator that the host has had before", async () => {
    const options = node();
    await start([...nat, own], old, options);
    expect((await start(nat, old, options)).state()).toBe("degraded");
  });

  test("takes the only address on which the server listens", async () => {
    expect((await start([...nat, own], undefined, { listensOn: old })).underlay.addresses).toEqual([old]);
  });

  test("leaves a node of an earlier release on the link of its default route, also after a restart", async () => {
    const options = { ...node(), servers: ["10.9.0.1"] };
    const links = [...nat, address("address.put", parseIp("10.9.0.3"))];
    writeFileSync(join(options.dataDir, "node.json"), "{}");
    for (const _ of [1, 2])
      expect((await start(links, undefined, options)).underlay.addresses).toEqual(["10.0.2.15"]);
  });
});
