import * as fc from "fast-check";
import { expect, test } from "vitest";
import { parseIp } from "../../base/addr/index.ts";
import { readReset, synBytes } from "./packet.ts";

test.each([
  ["10.0.0.1", 20],
  ["fd00::1", 40],
])("synBytes() from %s has its size, and readReset() reads the answer of RFC 9293", async (text, tcpAt) => {
  const source = parseIp(text);
  await fc.assert(
    fc.property(
      fc.integer({ min: 64, max: 9000 }),
      fc.integer({ min: 0, max: 2 ** 32 - 1 }),
      (bytes, ack) => {
        const packet = synBytes({
          source,
          destination: source,
          sourcePort: 1,
          port: 2,
          window: 3,
          bytes,
          ack,
        });
        expect(packet).toHaveLength(bytes);
        expect(readReset(packet)).toBeUndefined();
        const payloadBytes = bytes - tcpAt - (packet.readUInt8(tcpAt + 12) >> 4) * 4;
        packet.writeUInt32BE((packet.readUInt32BE(tcpAt + 4) + 1 + payloadBytes) >>> 0, tcpAt + 8);
        packet.writeUInt8(0x14, tcpAt + 13);
        expect(readReset(packet)).toEqual({ source, ack });
      },
    ),
  );
});

test("readReset() accepts any bytes", async () => {
  await fc.assert(
    fc.property(
      fc.integer({ min: 0x40, max: 0x6f }),
      fc.nat(80),
      fc.constantFrom(6, 0xff),
      (first, length, filler) => {
        const packet = Buffer.alloc(length, filler).fill(first, 0, Math.min(1, length));
        expect(() => readReset(packet)).not.toThrow();
      },
    ),
  );
});
