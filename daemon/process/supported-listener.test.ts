import { expect, test } from "vitest";
import { parseHostPort, printHostPort } from "./host-port.ts";
import { supportedListener } from "./supported-listener.ts";

test.each([
  ["[::]:1", undefined, "[::]:1"],
  ["[::]:1", "EADDRNOTAVAIL", "[::]:1"],
  ["[::]:1", "EAFNOSUPPORT", "0.0.0.0:1"],
  ["[fd00::1]:1", "EAFNOSUPPORT", "[fd00::1]:1"],
])("supportedListener() for %s, where IPv6 fails with %s", async (text, errno, expected) => {
  expect(printHostPort(await supportedListener(parseHostPort("", text), async () => errno))).toBe(expected);
});
