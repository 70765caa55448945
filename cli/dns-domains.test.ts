import { expect, test } from "vitest";
import { dnsDomainsOption, idleZones } from "./dns-domains.ts";

test("dnsDomainsOption() takes Consul's domain and alt_domain as they are written there", () => {
  const dnsDomain = ["Corp.Example.", "consul", "sd.home.arpa"];
  expect(dnsDomainsOption({ dnsDomain }).dnsDomains).toEqual(["corp.example", "consul", "sd.home.arpa"]);
});

test.each(["", ".", "a..b", "a b", "*.example", "service.consul", "dc1.heddle", "arpa", "10.in-addr.arpa"])(
  "dnsDomainsOption() refuses %j",
  (domain) => expect(() => dnsDomainsOption({ dnsDomain: [domain] })).toThrow("read --dns-domain"),
);

test("idleZones() finds a zone in a domain of Heddle, but not one above or beside it", () => {
  const check = (zone: string) => idleZones([{ zone }], ["consul", "SkyDNS.local."]);
  for (const zone of ["consul", "dc2.consul", "skydns.local"]) expect(check(zone)).toHaveLength(1);
  for (const zone of ["", "local", "oldconsul"]) expect(check(zone)).toEqual([]);
});
