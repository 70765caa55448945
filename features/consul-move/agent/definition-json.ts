/** Converts Heddle's definitions of services and checks to the bodies with which Consul registers them. Pure. */
import { joinHostPort } from "../../../base/addr/index.ts";
import {
  type CheckDefinition,
  type CheckProbe,
  formatGoDuration,
  type ServiceDefinition,
} from "../../../registry/index.ts";
import { type Json, withoutZeros } from "../consul-api.ts";

export function serviceJson(service: ServiceDefinition): Json {
  const { id, name, tags, address, port, ports, meta, weights, taggedAddresses = {}, locality } = service;
  // Both agents add these from the address.
  const tagged = Object.entries(taggedAddresses).filter(
    ([tag, each]) => !/^[lw]an_ipv[46]$/.test(tag) || each.address !== address || each.port !== port,
  );
  return withoutZeros({
    ID: id,
    Name: name,
    Tags: tags,
    Address: address,
    Port: ports?.length ? 0 : port,
    Ports: ports?.map((each) => ({ Name: each.name, Port: each.port, Default: each.isDefault })),
    Meta: meta,
    Weights: weights && { Passing: weights.passing, Warning: weights.warning },
    TaggedAddresses: Object.fromEntries(
      tagged.map(([tag, each]) => [tag, { Address: each.address, Port: each.port }]),
    ),
    EnableTagOverride: service.enableTagOverride,
    SocketPath: service.socketPath,
    Locality: locality && { Region: locality.region, Zone: locality.zone },
  }) as Json;
}

/** Leaves out the ID and the status. */
export function checkJson(check: CheckDefinition): Json {
  const { probe } = check;
  const json = withoutZeros({
    Name: check.name,
    Notes: check.notes,
    OutputMaxSize: check.outputMaxBytes,
    SuccessBeforePassing: check.successBeforePassing,
    FailuresBeforeWarning: check.failuresBeforeWarning,
    FailuresBeforeCritical: check.failuresBeforeCritical,
    DeregisterCriticalServiceAfter: duration(check.deregisterCriticalServiceAfterMs),
    ...("intervalMs" in probe && {
      Interval: duration(probe.intervalMs),
      Timeout: duration(probe.timeoutMs),
    }),
    ...("tlsSkipVerify" in probe && { TLSSkipVerify: probe.tlsSkipVerify }),
    ...("tlsServerName" in probe && { TLSServerName: probe.tlsServerName }),
    ...probeJson(probe),
  }) as Json;
  return probe.kind === "h2ping" ? { ...json, H2PingUseTLS: probe.tls ?? false } : json;
}

function probeJson(probe: CheckProbe): Json {
  switch (probe.kind) {
    case "http": {
      const { url, method, headers, body, disableRedirects } = probe;
      return { HTTP: url, Method: method, Header: headers, Body: body, DisableRedirects: disableRedirects };
    }
    case "tcp":
      return { TCP: joinHostPort(probe.host, probe.port), TCPUseTLS: probe.tls };
    case "udp":
      return { UDP: joinHostPort(probe.host, probe.port) };
    case "grpc": {
      const target = [joinHostPort(probe.host, probe.port), probe.service].filter(Boolean).join("/");
      return { GRPC: target, GRPCUseTLS: probe.tls };
    }
    case "h2ping":
      return { H2PING: joinHostPort(probe.host, probe.port) };
    case "script":
      return { Args: probe.args };
    case "exec":
      return { DockerContainerID: probe.container, Args: probe.args };
    case "ttl":
      return { TTL: duration(probe.ttlMs) };
    case "alias":
      return { AliasNode: probe.node, AliasService: probe.service };
    case "docker":
    case "none":
      return {};
    default:
      return probe satisfies never;
  }
}

function duration(ms: number | undefined): string | undefined {
  return ms ? formatGoDuration(ms) : undefined;
}
