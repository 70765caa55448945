/** `/v1/agent/self` and `/v1/agent/version`: the process that responds. */
import { registryLimits } from "../../registry/index.ts";
import type { SelfInfo } from "../agent/agent-backend.ts";
import { consulVersion, memberJson } from "../operator/members.ts";
import { type Call, json, type Route } from "../route.ts";

/** Patroni reads this value before it creates its session. */
const sessionTtlMinNs = registryLimits.sessionTtlMinMs * 1e6;

export function selfRoutes(self: SelfInfo): readonly Route[] {
  const describe = (call: Call) => {
    call.rights().assert("agent", self.node, "read");
    return json(call, {
      Config: {
        Datacenter: self.datacenter,
        PrimaryDatacenter: self.datacenter,
        NodeName: self.node,
        NodeID: self.id,
        Revision: "",
        Server: self.server,
        SessionTTLMin: sessionTtlMinNs,
        Version: consulVersion,
        HeddleVersion: self.version,
      },
      Stats: {},
      Member: memberJson({ ...self, name: self.node, isServer: self.server, isAlive: true }),
      Meta: self.meta,
    });
  };
  /** Needs no right, as in Consul. Heddle's own release is shown only to tokens that may read `self`. */
  const version = (call: Call) =>
    json(call, {
      SHA: "",
      BuildDate: "",
      HumanVersion: consulVersion,
      FIPS: "",
      ...(call.rights().allows("agent", self.node, "read") && { HeddleVersion: self.version }),
    });
  return [
    { path: "/v1/agent/self", methods: { GET: describe } },
    { path: "/v1/agent/version", methods: { GET: version } },
  ];
}
