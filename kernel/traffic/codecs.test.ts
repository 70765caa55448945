import * as fc from "fast-check";
import { expect, test } from "vitest";
import { ipToBytes, parseIp } from "../../base/addr/index.ts";
import { FabricError } from "../../base/errors/index.ts";
import { MessageWriter } from "../netlink/message-writer.ts";
import { readConnection } from "./connection-codec.ts";
import { readLoggedPacket, readPacket } from "./packet-log-codec.ts";

const bytes = (...parts: readonly (string | readonly number[])[]) =>
  Buffer.concat(
    parts.map((part) => (typeof part === "string" ? ipToBytes(parseIp(part)) : Buffer.from(part))),
  );
const ports = [0x9c, 0x40, 0, 80];
const ipv4 = (fragment: number, options: readonly number[] = []) =>
  bytes(
    [0x45 + options.length / 4, 0, 0, 0, 0, 0, 0, fragment, 64, 6, 0, 0],
    "10.0.0.1",
    "10.0.0.2",
    options,
    ports,
  );
const ipv6 = (next: number, ...headers: readonly (readonly number[])[]) =>
  bytes([0x60, 0, 0, 0, 0, 0, next, 64], "fd00::1", "fd00::2", ...headers, ports);

test.each([
  ["IPv4", ipv4(0), "tcp", 80],
  ["IPv4 with options", ipv4(0, [1, 1, 1, 1]), "tcp", 80],
  ["a later IPv4 fragment", ipv4(3), "tcp", 0],
  [
    "IPv6 with options and a first fragment",
    ipv6(0, [44, 0, 0, 0, 0, 0, 0, 0], [17, 0, 0, 1, 0, 0, 0, 7]),
    "udp",
    80,
  ],
  ["a later IPv6 fragment", ipv6(44, [17, 0, 0, 8, 0, 0, 0, 7]), "udp", 0],
  ["ICMPv6", ipv6(58), "icmp", 0],
  ["GRE", ipv6(47), "47", 0],
])("readPacket() finds the protocol and port of %s", (_, packet, protocol, destinationPort) => {
  expect(readPacket(packet)).toMatchObject({ protocol, destinationPort });
});

function body(write: (writer: MessageWriter) => unknown): Buffer {
  const writer = new MessageWriter();
  write(writer.zeros(4));
  return Buffer.from(writer.bytes);
}

function tracked(tcpState: number, remainingSeconds: number): Buffer {
  const remaining = Buffer.alloc(4);
  remaining.writeUInt32BE(remainingSeconds);
  return body((to) => {
    const tuple = (type: number, source: string, destination: string, sourcePort: number, port: number) =>
      to.nest(type, () => {
        to.nest(1, () => to.attribute(1, bytes(source)).attribute(2, bytes(destination)));
        to.nest(2, () => to.attributeU8(1, 6).attributePort(2, sourcePort).attributePort(3, port));
      });
    tuple(1, "10.0.0.1", "240.0.0.9", 40_000, 80);
    tuple(2, "10.0.0.2", "10.0.0.1", 8080, 40_000);
    to.nest(4, () => to.nest(1, () => to.attributeU8(1, tcpState))).attribute(7, remaining);
  });
}

const timeouts = (name: string) =>
  ({ tcp_timeout_established: 432_000, tcp_timeout_unacknowledged: 300, tcp_timeout_time_wait: 120 })[name] ??
  0;

test.each([
  ["idle", 3, 431_939, { isOpen: true, idleMs: 60_000 }],
  ["sending", 3, 299, { isOpen: true, idleMs: 0 }],
  ["closed", 7, 99, { isOpen: false, idleMs: 20_000 }],
])("readConnection() tells the last packet of a connection that is %s", (_, state, remaining, expected) => {
  expect(readConnection(tracked(state, remaining), timeouts)).toMatchObject({
    destination: "10.0.0.2",
    destinationPort: 8080,
    dialled: { address: "240.0.0.9", port: 80 },
    ...expected,
  });
});

const damaged = (original: Buffer) =>
  fc
    .tuple(fc.array(fc.tuple(fc.nat(original.length - 1), fc.nat(255))), fc.nat(original.length))
    .map(([changes, end]) => {
      const copy = Buffer.from(original);
      for (const [at, value] of changes) copy[at] = value;
      return copy.subarray(0, end);
    });

test("no packet makes readPacket() fail", async () => {
  const packets = fc.oneof(
    damaged(ipv4(0)),
    damaged(ipv6(0, [44, 0, 0, 0, 0, 0, 0, 0], [17, 0, 0, 1, 0, 0, 0, 7])),
  );
  await fc.assert(
    fc.property(
      packets,
      (packet) => void expect(readPacket(packet)?.destinationPort ?? 0).toBeLessThan(65_536),
    ),
  );
});

test("a damaged message is read or refused with a code", async () => {
  const logged = body((to) =>
    to
      .attribute(1, bytes([8, 0, 0, 0]))
      .attribute(9, ipv4(0))
      .attribute(18, tracked(3, 1).subarray(4)),
  );
  expect(readLoggedPacket(logged)?.connection.dialled).toEqual({ address: "240.0.0.9", port: 80 });
  await fc.assert(
    fc.property(fc.oneof(damaged(logged), damaged(tracked(3, 1))), (message) => {
      try {
        readLoggedPacket(message);
        readConnection(message, timeouts);
      } catch (error) {
        expect(error).toBeInstanceOf(FabricError);
      }
    }),
  );
});
