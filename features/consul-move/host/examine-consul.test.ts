/** The settings of a newer Consul, from a stand-in that answers as its documentation describes. */
import { once } from "node:events";
import { readFileSync, statSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { testDirectory } from "../../../test/fixtures/directory.ts";
import { examineConsul } from "./examine-consul.ts";
import { followSettings } from "./follow-settings.ts";

test("Consul's token for DNS and its TTLs are followed", async () => {
  const DataDir = testDirectory();
  const DebugConfig = {
    Datacenter: "dc1",
    NodeName: "web1",
    DataDir,
    AdvertiseAddrLAN: "192.0.2.1",
    HTTPAddrs: ["tcp://127.0.0.1:8500"],
    HTTPSAddrs: [],
    DNSAddrs: ["udp://127.0.0.1:8600"],
    ACLsEnabled: true,
    ACLEnableKeyListPolicy: false,
    ACLTokens: { EnablePersistence: true, ACLDNSToken: "hidden" },
    AllowWriteHTTPFrom: [],
    HTTPBlockEndpoints: [],
    EnableLocalScriptChecks: false,
    EnableRemoteScriptChecks: false,
    DNSDomain: "consul.",
    DNSServiceTTL: { "*": "5s" },
  };
  const server = createServer((_request, response) =>
    response.end(JSON.stringify({ Meta: null, DebugConfig, SecretID: "default" })),
  );
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => void server.close());
  const own = testDirectory();
  const start = async (persisted: object) => {
    writeFileSync(join(DataDir, "acl-tokens.json"), JSON.stringify(persisted));
    const consul = await examineConsul(own, `127.0.0.1:${(server.address() as AddressInfo).port}`);
    consul.save();
    return followSettings(consul.settings, consul.facts, () => undefined);
  };
  const file = join(own, "consul/dns.token");
  expect(await start({ dns: "names" })).toMatchObject({
    "acl-dns-token-file": file,
    "dns-service-ttl": ["*=5s"],
  });
  expect([readFileSync(file, "utf8"), statSync(file).mode & 0o777]).toEqual(["names\n", 0o600]);
  expect((await start({}))["acl-dns-token-file"]).toBeUndefined();
  expect(readFileSync(file, "utf8")).toBe("default\n");
});
