import { execFileSync } from "node:child_process";
import { createServer } from "node:net";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { parseIp } from "../../base/addr/index.ts";
import { requireSandbox } from "../../test/world.ts";
import { tryConnect } from "./connect.ts";
import { echo } from "./echo.ts";

requireSandbox();

const run = (command: string) => execFileSync("sh", ["-c", command], { encoding: "utf8" });
const netns = "/run/netns/probe-a";
const timeoutMs = 3000;
const here4 = parseIp("192.0.2.1");
const here6 = parseIp("2001:db8::1");
const server = createServer((socket) => socket.destroy());
let port = 0;

/** A namespace that is linked to this one. */
beforeAll(async () => {
  run("ip netns add probe-a; ip link add probe0 type veth peer name eth0 netns probe-a");
  run("ip link set probe0 up; ip -n probe-a link set lo up; ip -n probe-a link set eth0 up");
  run("ip address add 192.0.2.1/24 dev probe0; ip address add 2001:db8::1/64 dev probe0 nodad");
  run("ip -n probe-a address add 192.0.2.2/24 dev eth0");
  run("ip -n probe-a address add 2001:db8::2/64 dev eth0 nodad");
  await new Promise<void>((resolve) => server.listen(0, "::", resolve));
  port = (server.address() as { port: number }).port;
});
afterAll(() => {
  server.close();
  run("ip link del probe0; ip netns del probe-a");
});

describe.each([
  ["IPv4", here4, parseIp("192.0.2.77"), parseIp("198.51.100.1")],
  ["IPv6", here6, parseIp("2001:db8::77"), parseIp("2001:db8:1::1")],
])("over %s", (_, here, nobody, elsewhere) => {
  test("a ping from another namespace is answered, up to the MTU and no further", async () => {
    expect(await echo({ netns, to: here, timeoutMs })).toMatchObject({ kind: "reply" });
    expect(await echo({ netns, to: here, timeoutMs, packetBytes: 1500 })).toMatchObject({ kind: "reply" });
    expect(await echo({ netns, to: here, timeoutMs, packetBytes: 1501 })).toMatchObject({
      kind: "error",
      reason: "the packet is longer than the MTU of the path",
    });
  });

  test("distinguishes silence from an address without a route", async () => {
    expect(await echo({ netns, to: nobody, timeoutMs: 50 })).toEqual({ kind: "silence" });
    expect(await echo({ netns, to: elsewhere, timeoutMs })).toEqual({
      kind: "error",
      reason: "no route to the address",
    });
  });

  test("a connection from another namespace is accepted, refused or fails", async () => {
    expect(await tryConnect({ netns, to: here, port, timeoutMs })).toMatchObject({ kind: "reply" });
    expect(await tryConnect({ netns, to: here, port: 1, timeoutMs })).toMatchObject({ kind: "refused" });
    expect(await tryConnect({ netns, to: nobody, port, timeoutMs: 50 })).toEqual({ kind: "silence" });
    expect(await tryConnect({ netns, to: elsewhere, port, timeoutMs })).toMatchObject({ kind: "error" });
  });
});

test("a namespace that is gone is an error of its own", async () => {
  const gone = "/run/netns/probe-gone";
  await expect(echo({ netns: gone, to: here4, timeoutMs })).rejects.toThrow("open network namespace");
  await expect(tryConnect({ netns: gone, to: here4, port, timeoutMs })).rejects.toThrow(gone);
});

test("a firewall that rejects packets is named", async () => {
  run("nft add table inet guard");
  run("nft 'add chain inet guard input { type filter hook input priority 0 ; }'");
  run("nft add rule inet guard input icmp type echo-request reject with icmp type admin-prohibited");
  expect(await echo({ netns, to: here4, timeoutMs })).toEqual({
    kind: "error",
    reason: "a firewall rejects the packet",
  });
  run("nft delete table inet guard");
});
