/**
 * Mesos-DNS's HTTP interface (mesos-dns/docs/guides/http.md), on servers where it is enabled: `/v1/hosts`, `/v1/services`,
 * `/v1/enumerate`, `/v1/version`, `/v1/config`. None of these is a Consul route. Settings of Mesos-DNS that Heddle
 * does not use (masters, refreshing, resolvers) are returned empty.
 */
import type { SelfInfo } from "../../agent/agent-backend.ts";
import { argument, type Call, json, type Route } from "../../http/route.ts";
import type { MesosBackend } from "../mesos-backend.ts";

export function mesosRoutes(mesos: MesosBackend, self: SelfInfo): readonly Route[] {
  const { domain } = mesos;
  const config = {
    RefreshSeconds: 0,
    TTL: 0,
    Port: 53,
    Domain: domain,
    File: "",
    Masters: null,
    Zk: "",
    Resolvers: [],
    Timeout: 0,
    Listener: self.address,
    HTTPOn: true,
    DNSOn: true,
    ExternalOn: true,
    SOAMname: `ns1.${domain}.`,
    SOARname: `hostmaster.${domain}.`,
    RecurseOn: true,
    EnforceRFC952: false,
    IPSources: ["host"],
  };
  const version = { Service: "Heddle", Version: self.version, URL: "" };
  const hosts = async (call: Call) => {
    assertAll(call);
    return json(call, await mesos.hosts(argument(call, "name the host: /v1/hosts/HOST")));
  };
  const services = async (call: Call) => {
    assertAll(call);
    return json(call, await mesos.services(argument(call, "name the service: /v1/services/SERVICE")));
  };
  const enumerate = async (call: Call) => {
    assertAll(call);
    return json(call, await mesos.enumerate());
  };
  return [
    { path: "/v1/hosts/*", methods: { GET: hosts } },
    { path: "/v1/services/*", methods: { GET: services } },
    { path: "/v1/enumerate", methods: { GET: enumerate } },
    { path: "/v1/version", methods: { GET: (call: Call) => json(call, version) } },
    { path: "/v1/config", methods: { GET: (call: Call) => json(call, config) } },
  ].map((route) => ({ ...route, isLocal: true }));
}

/** Responses cover the whole catalog, so clients need the right to read all of it. */
function assertAll(call: Call): void {
  call.rights().assert("operator", "", "read");
}
