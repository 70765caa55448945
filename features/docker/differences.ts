/**
 * Names the containers that behave differently across hosts than on one plain Docker host, for reasons that lie in the
 * engine. Each note is a row of the table in docs/guides/compose.md. A note is no problem, because the operator may want
 * exactly that. Pure.
 */
import type { ComponentStatus } from "../../api/index.ts";
import type { Ip } from "../../base/addr/index.ts";
import { someOf } from "../../base/text/index.ts";
import { gateway4, type PublishedPort } from "../../overlay/index.ts";
import type { ContainerFacts } from "../../plugins/index.ts";
import { composeLabels } from "../../registry/index.ts";

/** These versions omit the conversion of an address from an IPAM plugin (moby, libnetwork/endpoint.go, getEtcHostsAddrs). */
const mapsHostnames = /^(28\.|29\.0\.)/;

export interface Surroundings {
  readonly engine: { readonly dockerVersion: string };
  readonly spansHosts: (network: string) => boolean;
  readonly published: () => readonly PublishedPort[];
  /** Returns the addresses of other hosts that have the name, as far as they are known without waiting. */
  readonly elsewhere: (name: string, network: string, project: string | undefined) => readonly Ip[];
}

export function differenceRows(
  containers: readonly ContainerFacts[],
  { engine, spansHosts, published, elsewhere }: Surroundings,
): ComponentStatus[] {
  const spread = containers.filter(({ attachments }) =>
    attachments.some(({ network }) => spansHosts(network)),
  );
  const named = (has: (container: ContainerFacts) => unknown) => spread.filter(has).map(({ name }) => name);
  const hasReplicaElsewhere = ({ labels, attachments }: ContainerFacts) => {
    const service = labels[composeLabels.service]?.toLowerCase();
    const project = labels[composeLabels.project];
    return service && attachments.some(({ network }) => elsewhere(service, network, project).length > 0);
  };
  const portsAt = Map.groupBy(published(), ({ ip }) => ip);
  const withPorts = containers.flatMap(({ name, attachments }) => {
    const ports = attachments.flatMap(({ addresses }) => addresses).flatMap((ip) => portsAt.get(ip) ?? []);
    const texts = new Set(ports.map(portText));
    return texts.size > 0 ? `${name} (${someOf([...texts], 10)})` : [];
  });
  const withMappedHostname = mapsHostnames.test(engine.dockerVersion)
    ? containers.filter(({ attachments }) => attachments.length > 0)
    : [];
  const notes = [
    note(
      `Docker ${engine.dockerVersion} gives a container's own host name an address that begins with ::ffff:`,
      withMappedHostname.map(({ name }) => name),
      "upgrade Docker to 29.1 or later",
    ),
    note(
      "Docker answers the name of a service with only this host's containers",
      named(hasReplicaElsewhere),
      "look up PROJECT-SERVICE to get all",
    ),
    note(
      "containers with their own `dns` miss the names of other hosts",
      named(({ dns }) => dns && dns[0] !== gateway4),
      "remove `dns`, and give those servers to the agent with `--upstream`",
    ),
    note(
      "containers with `ndots` miss the short names of other hosts",
      named(({ hasNdots }) => hasNdots),
      "remove `ndots` from `dns_opt`",
    ),
    note(
      "`host-gateway` leads only to the ports of this host",
      named(({ hasHostGateway }) => hasHostGateway),
      "call the services of other hosts by their names",
    ),
    note(
      "`docker port` omits published ports",
      withPorts,
      "publish fixed host ports, or read them in the status",
    ),
  ].flat();
  if (notes.length === 0) return [];
  const summary = notes.map(({ what, containers, cure }) => `${what}: ${someOf(containers)}; ${cure}`);
  const differences = notes.map((each) => ({ ...each, containers: someOf(each.containers, 100) }));
  return [
    { name: "docker differences", state: "ok", summary: summary.join(". Also, "), details: { differences } },
  ];
}

function note(what: string, containers: readonly string[], cure: string) {
  return containers.length > 0 ? [{ what, containers: containers.toSorted(), cure }] : [];
}

/** As Compose writes it. */
function portText({ hostIp, hostPort, port, protocol }: PublishedPort): string {
  const address = hostIp?.includes(":") ? `[${hostIp}]` : hostIp;
  return `${address ? `${address}:` : ""}${hostPort}:${port}/${protocol}`;
}
