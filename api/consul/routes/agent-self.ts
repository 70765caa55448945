/** `/`, `/v1/agent/self`, `version` and `host`: the process that responds, and its machine. */

import { availableParallelism } from "node:os";
import { joinHostPort } from "../../../base/addr/index.ts";
import type { Clock } from "../../../base/clock/index.ts";
import { containerNameKind, type Datacenters, registryLimits } from "../../../registry/index.ts";
import type { RegistryProgress } from "../../access/guarded-reads.ts";
import type { AgentBackend, SelfInfo } from "../../agent/agent-backend.ts";
import { plainText } from "../../http/request.ts";
import { type Call, json, type Route } from "../../http/route.ts";
import { hostJson } from "../operator/host.ts";
import { consulVersion, memberJson } from "../operator/members.ts";
import { type Cluster, leaderAddress, serversOf } from "../operator/servers.ts";

/** Patroni reads this value before it creates its session. */
const sessionTtlMinNs = registryLimits.sessionTtlMinMs * 1e6;

export interface SelfParts {
  readonly self: SelfInfo;
  readonly clock: Clock;
  /** Its entries are only counted. */
  readonly agent?: Pick<AgentBackend, "services" | "checks">;
  readonly server?: {
    readonly registry: RegistryProgress;
    readonly datacenters?: Pick<Datacenters, "linked">;
    /** Present if ACLs are enabled. */
    readonly acl?: object;
    readonly cluster?: Cluster;
  };
}

export function selfRoutes(options: SelfParts): readonly Route[] {
  const { self, clock } = options;
  const describe = (call: Call) => {
    const rights = call.rights();
    rights.assertOwn("agent", self.node, "read");
    // Consul's clients ask for the node's name and datacenter. A tenant gets no more than the catalog shows it.
    const isTenant = rights.tenant !== undefined;
    if (isTenant) rights.assert("node", self.node, "read");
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
        ...(!isTenant && { HeddleVersion: self.version }),
      },
      // With EnableDebug, `consul debug` would ask for profiles that only Go has.
      DebugConfig: {
        Datacenter: self.datacenter,
        NodeName: self.node,
        SessionTTLMin: `${sessionTtlMinNs / 1e9}s`,
        EnableDebug: false,
        ...(!isTenant && listenersOf(self)),
      },
      Coord: null,
      xDS: null,
      Stats: isTenant ? { build: { version: consulVersion } } : statsOf(options),
      Member: memberJson({ ...self, name: self.node, isServer: self.server, isAlive: true }),
      Meta: isTenant ? {} : self.meta,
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
  const host = async (call: Call) => {
    call.rights().assertConsulOperator("read");
    return json(call, await hostJson(clock.wallMs()));
  };
  return [
    {
      path: "/",
      methods: { GET: () => plainText(200, "Heddle: the API of a Consul Agent is under /v1/\n") },
    },
    { path: "/v1/agent/host", methods: { GET: host } },
    { path: "/v1/agent/self", methods: { GET: describe } },
    { path: "/v1/agent/version", methods: { GET: version } },
  ];
}

/** Nomad turns these into attributes of its node, and places no job with a Connect sidecar where gRPC is off. */
function listenersOf({ dns }: SelfInfo) {
  const off = -1;
  const address = dns && joinHostPort(dns.ip, dns.port);
  return {
    ConnectEnabled: false,
    GRPCPort: off,
    GRPCTLSPort: off,
    DNSPort: dns?.port ?? off,
    DNSAddrs: address ? [`tcp://${address}`, `udp://${address}`] : [],
  };
}

/** Returns the sections that `consul info` prints. All values are strings. */
function statsOf({ self, agent, server }: SelfParts) {
  const registry = server?.registry;
  const sections = {
    agent: {
      checks: agent?.checks().length ?? 0,
      services: agent?.services().filter(({ kind }) => kind !== containerNameKind).length ?? 0,
    },
    build: { version: consulVersion, heddle_version: self.version },
    consul: {
      server: self.server,
      ...(registry && {
        acl: server.acl ? "enabled" : "disabled",
        known_datacenters: 1 + (server.datacenters?.linked().length ?? 0),
        known_servers: serversOf(registry, self).length,
        leader: serversOf(registry, self, server.cluster).some(
          ({ id, isLeader }) => isLeader && id === self.id,
        ),
        leader_addr: leaderAddress(registry, self, server.cluster),
      }),
    },
    runtime: {
      arch: process.arch,
      cpu_count: availableParallelism(),
      os: process.platform,
      version: `node${process.versions.node}`,
    },
    ...(registry && {
      store: { last_contact: `${registry.contact().lastContactMs}ms`, revision: registry.index },
    }),
  };
  const texts = (section: object) =>
    Object.fromEntries(Object.entries(section).map(([name, value]) => [name, String(value)]));
  return Object.fromEntries(Object.entries(sections).map(([name, section]) => [name, texts(section)]));
}
