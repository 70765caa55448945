import { expect, test } from "vitest";
import { parseIp } from "../../../base/addr/index.ts";
import { observedAddress } from "./observed-address.ts";

const own = ["172.31.0.10", "198.51.100.7"];

test.each([
  ["a new source behind NAT", "203.0.113.1", ["203.0.113.2", "203.0.113.2"], "203.0.113.2"],
  ["a new address on the interface", "203.0.113.1", ["198.51.100.7"], "198.51.100.7"],
  ["a proxy before one server", "203.0.113.1", ["203.0.113.9", "203.0.113.1"], "203.0.113.1"],
  ["witnesses that disagree", "203.0.113.1", ["203.0.113.2", "203.0.113.3"], undefined],
  ["a neighbour beside a witness", "203.0.113.1", ["172.31.0.10", "203.0.113.2"], "203.0.113.2"],
  ["a gateway of the own site", "203.0.113.1", ["172.31.0.1"], undefined],
  ["the other family", "203.0.113.1", ["2001:db8::1"], undefined],
  ["an address that the host still has", "198.51.100.7", ["203.0.113.2"], "198.51.100.7"],
  ["NAT between private networks", "10.9.0.3", ["172.31.0.10", "10.9.0.77"], "10.9.0.77"],
])("observedAddress() with %s", (_, current, sources, expected) => {
  expect(observedAddress(parseIp(current), sources.map(parseIp), (ip) => own.includes(ip))).toBe(expected);
});
