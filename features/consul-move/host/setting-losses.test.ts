import { expect, test } from "vitest";
import { settingLosses } from "./setting-losses.ts";

const plain = {
  AdvertiseAddrLAN: "10.0.0.1",
  RaftProtocol: 3,
  HTTPSAddrs: [],
  DNSAddrs: ["udp://0.0.0.0:8600"],
};

test.each<[fields: object, names: string[]]>([
  [{ Unknown: true, Unused: { Limit: "0s", Token: "hidden", List: [] } }, ["Unknown"]],
  [{ AdvertiseAddrWAN: "10.0.0.1", TxnMaxReqLen: 524_288, DisableRemoteExec: true }, []],
  [{ AdvertiseAddrWAN: "192.0.2.1", TxnMaxReqLen: 800_000 }, ["AdvertiseAddrWAN", "TxnMaxReqLen"]],
  [
    { DisableRemoteExec: false, RPCRateLimit: 5, DNSRecursors: ["10.0.0.2"] },
    ["DisableRemoteExec", "RPCRateLimit", "DNSRecursors"],
  ],
  [{ HTTPMaxRequestBodySize: 524_288, DisableKVKeyValidation: true }, []],
  [{ HTTPMaxRequestBodySize: 2_000_000 }, ["HTTPMaxRequestBodySize"]],
  [{ Telemetry: { FilterDefault: true, StatsdAddr: "10.0.0.2:8125" } }, ["Telemetry.StatsdAddr"]],
  [
    { Telemetry: { PrometheusOpts: { Expiration: "0s", Name: "consul" }, PrometheusRetentionTime: "0s" } },
    [],
  ],
  [{ Telemetry: { PrometheusOpts: { Expiration: "1m0s" } } }, ["Telemetry.PrometheusOpts"]],
  [{ Telemetry: { PrometheusRetentionTime: "1m0s" } }, ["Telemetry.PrometheusRetentionTime"]],
  [{ Cloud: { ClientSecret: "hidden", NodeID: "", NodeName: "s1", ResourceID: "", TLSConfig: null } }, []],
  [{ Cloud: { NodeName: "s1", ResourceID: "organization/a" } }, ["Cloud.ResourceID"]],
  [{ EnableAgentTLSForChecks: true, TLS: { EnableAgentTLSForChecks: true } }, ["EnableAgentTLSForChecks"]],
  [{ TLS: { HTTPS: { TLSMinVersion: "TLSv1_3" } } }, []],
  [
    { TLS: { HTTPS: { TLSMinVersion: "TLSv1_3" } }, HTTPSAddrs: ["tcp://[::]:8501"] },
    ["TLS.HTTPS.TLSMinVersion"],
  ],
])("%j has the losses %j", (fields, names) => {
  expect(settingLosses({ ...plain, ...fields }).map(({ name }) => name)).toEqual(names);
});
