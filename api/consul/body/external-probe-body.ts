/**
 * Reads `Definition` of a check in the catalog. Heddle does not run it: programs such as consul-esm read it back and
 * report the status. Types are checked, because one wrong field would make Go clients reject every list with this check.
 */
import { defaultAgentLimits, type ExternalProbe, formatGoDuration } from "../../../registry/index.ts";
import type { BodyFields } from "../../http/body-fields.ts";
import { badRequest } from "../../http/query.ts";
import { isEmpty } from "./field-rules.ts";

/** Field that names a target → type of the check. The first that is present decides. */
const types = {
  GRPC: "grpc",
  HTTP: "http",
  TTL: "ttl",
  TCP: "tcp",
  UDP: "udp",
  AliasNode: "alias",
  AliasService: "alias",
  DockerContainerID: "docker",
  ScriptArgs: "script",
  H2PING: "h2ping",
  OSService: "os_service",
};

/** Omits empty and unknown fields, as Consul does. @throws API_BAD_REQUEST */
export function readExternalProbe(body: BodyFields | undefined): ExternalProbe | undefined {
  if (!body) return undefined;
  const probe: Record<string, ExternalProbe[string]> = {};
  const take = (read: (name: string) => ExternalProbe[string] | undefined, ...names: readonly string[]) => {
    for (const name of names) {
      const value = read(name.toLowerCase());
      if (value !== undefined && !isEmpty(value)) probe[name] = value;
    }
  };
  const text = (name: string) => body.text(name);
  const flag = (name: string) => body.boolean(name);
  const duration = (name: string) => {
    const ms = body.durationMs(name) ?? 0;
    if (ms < 0 || ms * 1e6 >= 2 ** 63)
      throw badRequest(`Invalid check: ${name} of its Definition is out of range`);
    return ms === 0 ? undefined : formatGoDuration(ms);
  };
  take(text, "HTTP", "Method", "Body", "TLSServerName", "TCP", "UDP", "GRPC", "H2PING");
  take(text, "OSService", "DockerContainerID", "Shell", "AliasNode", "AliasService", "SessionName");
  take(flag, "TLSSkipVerify", "DisableRedirects", "TCPUseTLS", "GRPCUseTLS", "H2PingUseTLS");
  take(duration, "Interval", "Timeout", "DeregisterCriticalServiceAfter", "TTL");
  take((name) => body.textsMap(name), "Header");
  take((name) => body.texts(name, "args"), "ScriptArgs");
  take((name) => Number(body.uint(name) ?? 0), "OutputMaxSize");
  const { proxyBytesMax } = defaultAgentLimits;
  if (Buffer.byteLength(JSON.stringify(probe)) > proxyBytesMax)
    throw badRequest(`Invalid check: its Definition is longer than ${proxyBytesMax} bytes; shorten it`);
  return isEmpty(probe) ? undefined : probe;
}

/** Returns Consul's name for the type; "" without a target. */
export function externalProbeType(probe: ExternalProbe = {}): string {
  return Object.entries(types).find(([field]) => field in probe)?.[1] ?? "";
}
