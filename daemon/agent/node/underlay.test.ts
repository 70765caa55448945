/** A node's underlay address over time, on the in-memory kernel. */
import { afterEach, describe, expect, test, vi } from "vitest";
import { type Ip, parseCidr, parseIp } from "../../../base/addr/index.ts";
import { applyAll, type KernelOperation } from "../../../kernel/index.ts";
import { MemoryKernel } from "../../../test/fakes/kernel/memory-kernel.ts";
import { ManualClock } from "../../../test/fakes/manual-clock.ts";
import { NodeUnderlay } from "./underlay.ts";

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

async function start(operations: readonly KernelOperation[], advertise?: string) {
  const clock = new ManualClock();
  const kernel = new MemoryKernel({ clock });
  for (const name of ["eth0", "eth1"]) kernel.addDevice(name);
  await applyAll(kernel, operations);
  const underlay = await NodeUnderlay.open({
    kernel,
    clock,
    log,
    ...(advertise !== undefined && { advertise }),
  });
  following = underlay;
  const notified: string[] = [];
  underlay.onChange((addresses) => notified.push(addresses.join()));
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
