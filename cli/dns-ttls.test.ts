import { expect, test } from "vitest";
import { serviceTtl } from "../dns/naming/service-records.ts";
import { dnsTtls } from "./dns-ttls.ts";

test("dnsTtls() gives a service the TTL of its name, or else that of its longest prefix", () => {
  const ttls = dnsTtls({
    dnsServiceTtl: ["*=5s", "Web*=1m0s", "web-live=0s", "db=1500ms"],
    dnsNodeTtl: "1h",
  });
  const ttlOf = (service: string) => serviceTtl({ ...ttls, negativeSeconds: 0 }, service);
  expect(["mail", "web-1", "web-live", "db", "constructor"].map(ttlOf)).toEqual([5, 60, 0, 1, 5]);
  expect(ttls.nodeSeconds).toBe(3600);
  expect(dnsTtls({})).toEqual({ nodeSeconds: 0, serviceSeconds: {} });
});

test.each(["web", "web=30", "web=-1s", "web=1000000h"])("dnsTtls() refuses %j", (text) => {
  expect(() => dnsTtls({ dnsServiceTtl: [text] })).toThrow("read --dns-service-ttl");
});
