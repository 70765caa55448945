import { create } from "@bufbuild/protobuf";
import { expect, test } from "vitest";
import { WireguardSchema } from "../../proto/gen/fabric_pb.ts";
import { readWireguard } from "./read-wireguard.ts";

const publicKey = Buffer.alloc(32, 7).toString("base64");
const valid = { publicKey, port: 51_872, isRelay: true, publicAddress: { ip: "203.0.113.7", port: 443 } };

function read(change: Partial<typeof valid>) {
  return readWireguard(create(WireguardSchema, { ...valid, ...change }), (reason) => {
    throw new Error(reason);
  });
}

test("returns a valid identity as plain data", () => {
  expect(read({})).toEqual(valid);
});

test.each([
  [{ publicKey: "" }, "key"],
  [{ publicKey: `${publicKey}\n` }, "key"],
  [{ port: 0 }, "port"],
  [{ publicAddress: { ip: "203.0.113.7", port: 65_536 } }, "port"],
  [{ publicAddress: { ip: "host.example", port: 1 } }, "host.example"],
])("refuses %j", (change, reason) => {
  expect(() => read(change)).toThrow(reason);
});
