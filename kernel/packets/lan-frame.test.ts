import * as fc from "fast-check";
import { expect, test } from "vitest";
import { ipFromBytes, parseIp, parseMac } from "../../base/addr/index.ts";
import { lanFrame, noteBytes, readLanFrame, readWrappedFrame, wrapFrame } from "./lan-frame.ts";

const mac = parseMac("02:00:00:00:00:01");
const address = parseIp("192.0.2.7");

test("an IPv4 announcement is a broadcast ARP request for the sender's own address", () => {
  expect(lanFrame(mac, { source: address, target: address }).toString("hex")).toBe(
    "ffffffffffff 020000000001 0806 0001 0800 06 04 0001 020000000001 c0000207 000000000000 c0000207".replaceAll(
      " ",
      "",
    ),
  );
});

test("an ARP reply reads as an announcement of its sender", () => {
  const reply = lanFrame(mac, { source: address, target: parseIp("192.0.2.1") });
  reply.writeUInt8(2, 21);
  expect(readLanFrame(reply)).toEqual({ mac, source: address, target: address });
});

const message = fc.constantFrom(4, 16).chain((length) => {
  const ip = fc.uint8Array({ minLength: length, maxLength: length }).map((bytes) => ipFromBytes(bytes));
  const note = fc
    .uint8Array({ minLength: noteBytes, maxLength: noteBytes })
    .map((bytes) => Buffer.from(bytes));
  return fc
    .tuple(fc.record({ source: ip, target: ip, note }, { requiredKeys: ["source", "target"] }), fc.boolean())
    .map(([each, isAnnouncement]) => ({ ...each, ...(isAnnouncement && { source: each.target }) }));
});

test("readLanFrame() returns what lanFrame() wrote", async () => {
  await fc.assert(
    fc.property(message, (sent) => void expect(readLanFrame(lanFrame(mac, sent))).toEqual({ mac, ...sent })),
  );
});

test("a wrapped frame is neither ARP nor IPv6 to a switch, and is read only if it has a note", async () => {
  await fc.assert(
    fc.property(message, (sent) => {
      const frame = wrapFrame(lanFrame(mac, sent));
      expect(readLanFrame(frame)).toBeUndefined();
      expect(readWrappedFrame(frame)).toEqual(sent.note && { mac, ...sent });
    }),
  );
});

test("readLanFrame() accepts any truncated or damaged frame", async () => {
  await fc.assert(
    fc.property(message, fc.nat(110), fc.nat(110), fc.nat(255), (sent, length, at, value) => {
      const frame = lanFrame(mac, sent);
      frame[at] = value;
      expect(readLanFrame(frame.subarray(0, length))?.note?.length ?? noteBytes).toBe(noteBytes);
    }),
  );
});
