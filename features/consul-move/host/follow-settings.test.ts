import { expect, test } from "vitest";
import type { ConsulSettings } from "./consul-settings.ts";
import { followSettings, type HostFacts } from "./follow-settings.ts";

const listeners = { http: ["127.0.0.1:8500"], https: [], dns: ["127.0.0.1:8600"], grpc: [] };
const plain: ConsulSettings = {
  datacenter: "east",
  node: "Web1",
  address: "10.0.0.1",
  meta: { rack: "row 7" },
  dataDir: "/opt/consul",
  listeners,
  acl: "deny",
  domains: ["consul"],
  recursors: [],
  scripts: "none",
  tls: { cert: "", verifiesClients: false, clientCa: "" },
  refusals: [],
};
const host: HostFacts = {
  hasIpv6: true,
  consulUid: 850,
  configDir: "/etc/consul.d",
  keyFile: undefined,
  defaultTokenFile: "/data/default.token",
};
const https = { listeners: { ...listeners, https: ["0.0.0.0:8501"] } };
const files = { cert: "/tls/cert.pem", verifiesClients: true, clientCa: "/tls/ca.pem" };

function follow(
  consul: Partial<ConsulSettings>,
  given: Record<string, string> = {},
  facts: Partial<HostFacts> = {},
) {
  return followSettings({ ...plain, ...consul }, { ...host, ...facts }, (key) => given[key]);
}

test("a plain agent gives Heddle its identity and its addresses", () => {
  expect(follow({})).toEqual({
    datacenter: "east",
    node: "web1",
    advertise: "10.0.0.1",
    acl: "deny",
    http: "127.0.0.1:8500",
    dns: "127.0.0.1:8600",
    "http-host": ["any"],
    "node-meta": ["rack=row 7"],
    "services-dir": "/etc/consul.d",
    "acl-token-file": "/data/default.token",
  });
});

test.each<[Partial<ConsulSettings>, object]>([
  [
    { listeners: { ...listeners, http: ["0.0.0.0:8500"], dns: ["0.0.0.0:8600"] } },
    { http: "127.0.0.1:8500", "plain-http": "[::]:8500", "plain-http-agent-token": "true", dns: "[::]:8600" },
  ],
  [
    { listeners: { ...listeners, http: ["172.17.0.1:8500", "127.0.0.1:8500"] } },
    { http: "127.0.0.1:8500", "plain-http": "172.17.0.1:8500" },
  ],
  [
    { listeners: { ...listeners, dns: ["127.0.0.1:8600", "172.17.0.1:8600"] } },
    { dns: ["127.0.0.1:8600", "172.17.0.1:8600"] },
  ],
  [
    { ttls: { node: "1m0s", services: { "*": "5s", web: "0s" } } },
    { "dns-node-ttl": "1m0s", "dns-service-ttl": ["*=5s", "web=0s"] },
  ],
  [{ node: "Web1.example.org" }, { node: "web1.example.org" }],
  [
    { listeners: { ...listeners, http: ["10.0.0.1:8500", "172.17.0.1:8500"] } },
    { http: "127.0.0.1:8500", "plain-http": ["10.0.0.1:8500", "172.17.0.1:8500"] },
  ],
  [{ domains: ["sd.example.org", "consul"] }, { "dns-domain": ["sd.example.org"] }],
  [
    { ...https, tls: files },
    {
      https: "[::]:8501",
      "https-cert": "/tls/cert.pem",
      "https-key": "/tls/key.pem",
      "https-client-ca": "/tls/ca.pem",
    },
  ],
])("%j is followed", (consul, expected) => {
  expect(follow(consul, {}, { keyFile: "/tls/key.pem" })).toMatchObject(expected);
});

test("programs run as Consul's user, and are refused if that user is unknown", () => {
  expect(follow({ scripts: "all" })).toMatchObject({ "enable-scripts": "true", "script-user": "850" });
  expect(follow({ scripts: "files" })).toMatchObject({
    "enable-local-scripts": "true",
    "script-user": "850",
  });
  expect(follow({ scripts: "files" })).not.toHaveProperty("enable-scripts");
  const unknown = { consulUid: undefined };
  expect(() => follow({ scripts: "files" }, {}, unknown)).toThrow("set Heddle's script-user");
  expect(follow({ scripts: "files" }, { "script-user": "consul" }, unknown)).not.toHaveProperty(
    "script-user",
  );
});

test("Consul's token for DNS is followed, unless the operator has named a file", () => {
  const facts = { dnsTokenFile: "/data/dns.token" };
  expect(follow({}, {}, facts)).toMatchObject({ "acl-dns-token-file": "/data/dns.token" });
  expect(follow({}, { "acl-dns-token-file": "/etc/dns.token" }, facts)).not.toHaveProperty(
    "acl-dns-token-file",
  );
});

test("the operator's own settings stay", () => {
  const twoAddresses = { listeners: { ...listeners, dns: ["127.0.0.1:8600", "172.17.0.1:8600"] } };
  const followed = follow(twoAddresses, { "services-dir": "/srv", dns: "0.0.0.0:8600", node: "web1" });
  expect(["services-dir", "dns", "node"].filter((key) => key in followed)).toEqual([]);
});

test.each<[name: string, Partial<ConsulSettings>, given?: Record<string, string>]>([
  ["node_name", { node: "web_1" }],
  ["datacenter", {}, { datacenter: "west" }],
  ["acl", {}, { acl: "allow" }],
  ["acl-token-file", {}, { "acl-token-file": "/etc/heddle/dns.token" }],
  ["enable-scripts", { scripts: "files" }, { "enable-scripts": "true" }],
  ["client_addr", { acl: "allow", listeners: { ...listeners, http: ["0.0.0.0:8500"] } }],
  ["addresses.https", { listeners: { ...listeners, https: ["10.0.0.1:8501", "172.17.0.1:8501"] } }],
  ["ports.dns", { listeners: { ...listeners, dns: ["0.0.0.0:53"] } }],
  ["http", {}, { http: "127.0.0.1:8510" }],
  ["8502", { listeners: { ...listeners, grpc: ["127.0.0.1:8502"] } }, { grpc: "0.0.0.0:8502" }],
  ["auto_encrypt", https],
  ["key_file", { ...https, tls: files }],
  ["verify_incoming", { tls: files, listeners: { ...https.listeners, http: [] } }],
])("a conflict about %s is refused by that name", (name, consul, given) => {
  expect(() => follow(consul, given)).toThrow(
    expect.objectContaining({ code: "MOVE_SETTING_REFUSED", message: expect.stringContaining(name) }),
  );
});
