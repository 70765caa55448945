import { expect, test } from "vitest";
import type { WireguardFlags } from "./options.ts";
import { wireguardOptions } from "./wireguard-options.ts";

const read = (flags: Partial<WireguardFlags>) =>
  wireguardOptions({ wireguardKeyLifetime: "1h", peerPort: "51874", ...flags });

test.each([
  [{ publicAddress: "203.0.113.7" }, 51_872, { ip: "203.0.113.7", port: 51_872 }],
  [{ publicAddress: "[2001:db8::7]:443" }, 443, { ip: "2001:db8::7", port: 443 }],
  [{ publicAddress: "2001:db8::7", wireguardPort: "9" }, 9, { ip: "2001:db8::7", port: 9 }],
  [{ publicAddress: "203.0.113.7:443", wireguardPort: "9" }, 9, { ip: "203.0.113.7", port: 443 }],
  [{ relay: true }, 51_872, undefined],
  [{}, 51_873, undefined],
])("%j listens on port %i", (flags, port, publicAddress) => {
  expect([read(flags).port, read(flags).publicAddress]).toEqual([port, publicAddress]);
});

test.each(["", "host.example", "203.0.113.7:0", "203.0.113.7:65536", ":1", "0.0.0.0", "::1", "224.0.0.1"])(
  "refuses --public-address %j",
  (publicAddress) => expect(() => read({ publicAddress })).toThrow(/^read --public-address/),
);
