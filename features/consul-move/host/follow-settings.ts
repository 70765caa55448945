/**
 * Derives Heddle's settings from those of the host's Consul agent. The listeners get Consul's addresses, which they take at the
 * end of the move. Pure.
 *
 * Always holds: no client may do more through Heddle than through Consul. A setting that would allow that is refused by name.
 */
import { isLoopback, isNodeHostName } from "../../../base/addr/index.ts";
import { FabricError } from "../../../base/errors/index.ts";
import { covers, type HostPort, isWildcard, parseHostPort, printHostPort } from "../../../daemon/index.ts";
import { containerDns } from "../../../host/index.ts";
import { etcdPorts } from "../../../store/index.ts";
import type { ConsulSettings } from "./consul-settings.ts";
import type { FollowedSettings } from "./move-files.ts";
import { spareOffset } from "./places.ts";

/** The facts of this host that Consul's API does not reveal. */
export interface HostFacts {
  readonly hasIpv6: boolean;
  readonly consulUid: number | undefined;
  /** Consul's folder of definition files. */
  readonly configDir: string | undefined;
  /** The file with the private key of Consul's certificate. */
  readonly keyFile: string | undefined;
  /** The file in which the agent keeps the default token of Consul's agent. */
  readonly defaultTokenFile: string;
  /** The same for its token for DNS, if it has one. */
  readonly dnsTokenFile?: string | undefined;
}

/** Returns the value that the operator has given a key, with spaces between the values of a list. */
export type Given = (key: string) => string | undefined;

/** Returns the settings that the operator has not given. @throws MOVE_SETTING_REFUSED */
export function followSettings(consul: ConsulSettings, host: HostFacts, given: Given): FollowedSettings {
  const [refusal] = consul.refusals;
  if (refusal) throw refused(refusal);
  const node = consul.node.toLowerCase();
  if (!isNodeHostName(node))
    throw refused(
      `node_name ${JSON.stringify(consul.node)} is no host name of at most 63 characters; rename the node in Consul, which keeps its node ID`,
    );
  const identity = { datacenter: consul.datacenter, node, advertise: consul.address, acl: consul.acl };
  for (const [key, value] of Object.entries(identity))
    if ((given(key) ?? value).toLowerCase() !== value)
      throw refused(`Consul has ${key} ${value}, but Heddle has ${given(key)}; remove Heddle's setting`);
  const domains = consul.domains.filter((domain) => domain !== "consul");
  const all: FollowedSettings = {
    ...identity,
    ...listeners(consul, host, given),
    ...certificates(consul, host, given),
    ...scripts(consul, host, given),
    "http-host": ["any"],
    "node-meta": pairs(consul.meta),
    "dns-service-ttl": pairs(consul.ttls?.services),
    "dns-node-ttl": consul.ttls?.node === "0s" ? undefined : consul.ttls?.node,
    "dns-domain": domains.length > 0 ? domains : undefined,
    upstream: consul.recursors.length > 0 ? consul.recursors : undefined,
    "services-dir": host.configDir,
    "acl-token-file": consul.acl === "off" ? undefined : host.defaultTokenFile,
    "acl-dns-token-file": host.dnsTokenFile,
  };
  if (consul.acl !== "off" && (given("acl-token-file") ?? host.defaultTokenFile) !== host.defaultTokenFile)
    throw refused(
      "acl-token-file would replace Consul's default token; remove it until the move is finished",
    );
  return Object.fromEntries(Object.entries(all).filter(([key]) => given(key) === undefined));
}

/** Returns the ports of Heddle's servers that Consul has too. */
export function takenPorts({ listeners }: ConsulSettings, ports: readonly number[]): readonly number[] {
  const taken = parseListeners(Object.values(listeners).flat()).map(({ port }) => port);
  return ports.filter((port) => taken.includes(port));
}

function listeners(consul: ConsulSettings, { hasIpv6 }: HostFacts, given: Given): FollowedSettings {
  // Go listens on both families for 0.0.0.0.
  const widened = (address: HostPort) =>
    isWildcard(address) && hasIpv6 ? parseHostPort("", `[::]:${address.port}`) : address;
  const http = parseListeners(consul.listeners.http);
  const https = parseListeners(consul.listeners.https);
  const dns = parseListeners(consul.listeners.dns);
  const local =
    http.find(({ ip }) => isLoopback(ip)) ?? (http[0] && parseHostPort("", `127.0.0.1:${http[0].port}`));
  const further = http.filter((address) => address !== local);
  if (further.length > 0 && consul.acl !== "deny")
    throw refused(
      "client_addr opens plain HTTP to other machines, which Heddle does only with ACLs that deny; turn them on in Consul, or set addresses.http to 127.0.0.1",
    );
  if (dns.some((address) => covers(address, containerDns)))
    throw refused(
      `ports.dns takes ${printHostPort(containerDns)} from Heddle's containers; bind Consul's DNS elsewhere`,
    );
  const grpc = given("grpc");
  const ofServer = grpc ? [parseHostPort("grpc", grpc).port, ...Object.values(etcdPorts)] : [];
  const [taken] = takenPorts(consul, ofServer);
  if (taken)
    throw refused(
      `Consul and Heddle's server both use port ${taken}; change Heddle's grpc, or Consul's port`,
    );
  const follow = (key: string, setting: string, addresses: readonly HostPort[] = []) => {
    if (addresses.length === 0) return {};
    if (addresses.some(({ port }) => port + spareOffset > 65_535))
      throw refused(`${setting} has a port above 55535; choose a lower one`);
    const chosen = given(key);
    // A wildcard is no fix, because it would open the port to more machines.
    if (chosen === undefined && addresses.length > 1 && key === "https")
      throw refused(`${setting} has several addresses, and Heddle's ${key} has one; give Consul one of them`);
    const own = chosen?.split(" ").map((text) => parseHostPort(key, text)) ?? addresses;
    const missed = addresses.find((address) => !own.some((listener) => covers(listener, address)));
    if (missed)
      throw refused(
        `Consul listens on ${printHostPort(missed)}, but Heddle's ${key} is ${chosen}; remove Heddle's setting`,
      );
    // Only the first address must exist when the agent starts.
    const texts = own
      .toSorted((a, b) => Number(isLoopback(b.ip)) - Number(isLoopback(a.ip)))
      .map((listener) => printHostPort(widened(listener)));
    return { [key]: texts.length > 1 ? texts : texts[0] };
  };
  return {
    ...follow("http", "addresses.http", local && [local]),
    ...follow("plain-http", "addresses.http", further),
    "plain-http-agent-token":
      further.length > 0 || (consul.acl !== "off" && https.some(({ ip }) => !isLoopback(ip)))
        ? "true"
        : undefined,
    ...follow("https", "addresses.https", https),
    ...follow("dns", "addresses.dns", dns),
  };
}

function certificates({ listeners, tls }: ConsulSettings, host: HostFacts, given: Given): FollowedSettings {
  if (listeners.https.length === 0) return {};
  if (tls.verifiesClients && listeners.http.length === 0 && given("http") === undefined)
    throw refused(
      "verify_incoming protects all of Consul's HTTP, but Heddle also serves loopback without a certificate; to accept that, set Heddle's http to localhost:8500",
    );
  const file = (key: string, found: string | undefined, why: string) => {
    if (given(key) === undefined && !found?.startsWith("/")) throw refused(`${why}; set Heddle's ${key}`);
    return { [key]: found };
  };
  const noCertificate = tls.cert
    ? "cert_file is a relative path"
    : "HTTPS has no cert_file, as with auto_encrypt, so Heddle lacks a certificate that the clients trust";
  return {
    ...file("https-cert", tls.cert, noCertificate),
    ...file(
      "https-key",
      host.keyFile,
      "Consul hides key_file, and the key is not in the folder of cert_file",
    ),
    ...(tls.verifiesClients &&
      file("https-client-ca", tls.clientCa, "verify_incoming has no absolute ca_file")),
  };
}

/** Programs run as the user who ran them under Consul. */
function scripts({ scripts }: ConsulSettings, { consulUid }: HostFacts, given: Given): FollowedSettings {
  if (given("enable-scripts") === "true" && scripts !== "all")
    throw refused(
      "enable-scripts lets clients run programs, which Consul does not; use enable-local-scripts",
    );
  if (scripts === "none") return {};
  if (consulUid === undefined && given("script-user") === undefined)
    throw refused(
      "Consul runs scripts, but its data_dir does not show as which user; set Heddle's script-user",
    );
  return {
    [scripts === "all" ? "enable-scripts" : "enable-local-scripts"]: "true",
    "script-user": consulUid?.toString(),
  };
}

function pairs(values: Readonly<Record<string, string>> = {}): readonly string[] | undefined {
  const texts = Object.entries(values).map(([key, value]) => `${key}=${value}`);
  return texts.length > 0 ? texts : undefined;
}

export function parseListeners(texts: readonly string[]): readonly HostPort[] {
  return texts.map((text) => parseHostPort("an address of Consul", text));
}

function refused(why: string): FabricError {
  return new FabricError("MOVE_SETTING_REFUSED", `start beside Consul: ${why}`);
}
