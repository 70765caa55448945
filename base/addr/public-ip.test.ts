import { expect, test } from "vitest";
import { parseIp } from "./ip.ts";
import { isPublicIp } from "./public-ip.ts";

test.each(["8.8.8.8", "172.32.0.1", "100.128.0.1", "198.18.0.1", "203.0.113.7", "2001:db8::1"])(
  "%s is public",
  (text) => expect(isPublicIp(parseIp(text))).toBe(true),
);

test.each([
  "10.0.0.1",
  "172.31.255.1",
  "192.168.1.1",
  "100.64.0.1",
  "169.254.1.1",
  "127.0.0.1",
  "fd00::1",
  "fe80::1",
  "::1",
])("%s is not public", (text) => expect(isPublicIp(parseIp(text))).toBe(false));
