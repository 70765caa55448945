import { expect, test } from "vitest";
import { BodyFields, readCheck, readService } from "../../../api/index.ts";
import { checkJson, serviceJson } from "./definition-json.ts";

const timing = { Interval: "10s", Timeout: "1.5s" };
const tls = { TLSSkipVerify: true, TLSServerName: "db.example.org" };

test.each([
  { TTL: "1m30s", Notes: "beats", DeregisterCriticalServiceAfter: "1h0m0s" },
  {
    HTTP: "https://[::1]/up",
    Method: "POST",
    Header: { A: ["1", "2"] },
    Body: "x",
    DisableRedirects: true,
    ...tls,
    ...timing,
  },
  {
    TCP: "[::1]:80",
    TCPUseTLS: true,
    ...tls,
    ...timing,
    SuccessBeforePassing: 2,
    FailuresBeforeWarning: 1,
    FailuresBeforeCritical: 3,
  },
  { UDP: "localhost:53", ...timing },
  { GRPC: "127.0.0.1:1/my.Service", GRPCUseTLS: true, ...tls, ...timing },
  { H2PING: "127.0.0.1:1", H2PingUseTLS: false, ...timing },
  { H2PING: "127.0.0.1:1", H2PingUseTLS: true, ...timing },
  { Args: ["/bin/test", "", "x"], ...timing },
  { DockerContainerID: "f972c95ebf0e", Args: ["true"], ...timing },
  { AliasNode: "n2", AliasService: "web" },
])("the check %j goes back to Consul as it came", (fields) => {
  const json = { Name: "up", ...fields };
  expect(checkJson(readCheck(BodyFields.of(json, "")))).toEqual(json);
});

test("a service goes back to Consul as it came", () => {
  const json = {
    ID: "web-1",
    Name: "web",
    Tags: ["b", "", "a"],
    Address: "10.0.0.1",
    Port: 80,
    Meta: { empty: "", version: "2" },
    Weights: { Passing: 5, Warning: 1 },
    TaggedAddresses: { wan: { Address: "192.0.2.1", Port: 443 } },
    EnableTagOverride: true,
  };
  expect(serviceJson(readService(BodyFields.of(json, "")))).toEqual(json);
});
