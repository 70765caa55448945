import { execFileSync } from "node:child_process";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { type Ip, parseIp } from "../../base/addr/index.ts";
import { requireSandbox } from "../../test/world.ts";
import { type Kernel, type OutgoingPacket, openKernel } from "../index.ts";

requireSandbox();

const run = (command: string) => execFileSync("sh", ["-c", command], { encoding: "utf8" });
const kernels: Kernel[] = [];

/** Two hosts on one link, each with an address to which the other has no route. */
beforeAll(async () => {
  run("ip netns add a; ip netns add b; ip link add eth0 netns a type veth peer name eth0 netns b");
  for (const [name, n] of [
    ["a", 1],
    ["b", 2],
  ] as const) {
    run(`ip -n ${name} link set lo up; ip -n ${name} link set eth0 up`);
    run(`ip -n ${name} address add 192.0.2.${n}/24 dev eth0`);
    run(`ip -n ${name} address add 2001:db8::${n}/64 dev eth0 nodad`);
    run(`ip -n ${name} address add 10.1.${n}.0/32 dev lo; ip -n ${name} address add fd00:${n}::/128 dev lo`);
  }
  const main = openKernel();
  kernels.push(main, await main.inside("/run/netns/a"), await main.inside("/run/netns/b"));
});
afterAll(() => {
  for (const kernel of kernels) kernel.close();
});

describe("a packet port", () => {
  test.each([
    ["IPv4", "10.1.1.0", "10.1.2.0", "192.0.2.2"],
    ["IPv6", "fd00:1::", "fd00:2::", "2001:db8::2"],
  ])(
    "hands an %s packet between any two addresses to the neighbour that is named",
    async (_, from, to, via) => {
      const [, a, b] = kernels;
      if (!a || !b) throw new Error("no kernels");
      const received: { source: Ip; text: string }[] = [];
      const listen = { link: "eth0", port: 7272 };
      const here = a.openPacketPort({ ...listen, ip: parseIp(from) }, () => {});
      const there = b.openPacketPort({ ...listen, ip: parseIp(to) }, (source, payload) => {
        received.push({ source, text: Buffer.from(payload).toString() });
      });
      const packet: OutgoingPacket = {
        source: parseIp(from),
        sourcePort: 7273,
        destination: parseIp(to),
        port: 7272,
        nextHop: parseIp(via),
        payload: Buffer.from("odd"),
      };
      here.send(packet);
      await expect.poll(() => received).toEqual([{ source: from, text: "odd" }]);
      here.close();
      there.close();
      here.send(packet);
    },
  );

  test("is refused for a link or an address that does not exist", () => {
    const [, a] = kernels;
    const open = (link: string, ip: string) => () =>
      a?.openPacketPort({ link, ip: parseIp(ip), port: 7272 }, () => {});
    expect(open("eth9", "10.1.1.0")).toThrow("ENODEV");
    expect(open("eth0", "10.1.9.9")).toThrow("EADDRNOTAVAIL");
  });
});
