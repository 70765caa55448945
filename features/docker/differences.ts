/**
 * Names the containers that behave differently across hosts than on one plain Docker host, for reasons that lie in the
 * engine. Each note is a row of the table in docs/guides/compose.md. A note is no problem, because the operator may want
 * exactly that. Pure.
 */
import type { ComponentStatus } from "../../api/index.ts";
import { familyOf, type Ip } from "../../base/addr/index.ts";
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
  const portsOf = (container: ContainerFacts) =>
    addressesOf(container).flatMap((ip) => portsAt.get(ip) ?? []);
  const withPorts = containers.flatMap((container) => {
    const texts = portTexts(portsOf(container), hasIpv6(container));
    return texts.length > 0 ? `${container.name} (${someOf(texts, 10)})` : [];
  });
  const missesIpv6 = (container: ContainerFacts) => {
    const { portSettings = [] } = container;
    const forIpv4 = new Set(portSettings.flatMap(({ port, hostIp }) => (hostIp === "0.0.0.0" ? port : [])));
    const ports = portsOf(container);
    return (
      ports.every(({ ip }) => familyOf(ip) === 4) &&
      ports.some(({ hostIp, port, protocol }) => hostIp === undefined && !forIpv4.has(`${port}/${protocol}`))
    );
  };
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
    note("`docker port` omits published ports", withPorts, "read them in the status"),
    note(
      "the published ports of containers without IPv6 do not answer at the host's IPv6 addresses",
      containers.filter(missesIpv6).map(({ name }) => name),
      "enable IPv6 in the network, or publish the port on `0.0.0.0` if IPv4 is enough",
    ),
    note(
      "containers without IPv6 name an IPv6 address for a port, which is closed, and will not start again",
      containers.filter(hasRefusedPort).map(({ name }) => name),
      "enable IPv6 in the network, or remove that port",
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

function addressesOf({ attachments }: ContainerFacts): readonly Ip[] {
  return attachments.flatMap(({ addresses }) => addresses);
}

function hasIpv6(container: ContainerFacts): boolean {
  return addressesOf(container).some((ip) => familyOf(ip) === 6);
}

/** Releases up to 0.7.0 started such a container. The ports in `published` are those of one of Docker's bridges. */
function hasRefusedPort(container: ContainerFacts): boolean {
  const { portSettings, attachments, hasGateway, published } = container;
  if (!portSettings?.some(({ hostIp }) => hostIp && familyOf(hostIp) === 6)) return false;
  return hasGateway === true && attachments.length > 0 && published.length === 0 && !hasIpv6(container);
}

/** As Compose writes them. A wildcard is shown if it leaves out one of the container's families. */
function portTexts(ports: readonly PublishedPort[], isDualStack: boolean): readonly string[] {
  const byText = Map.groupBy(ports, ({ hostIp, hostPort, port, protocol }) => {
    const address = hostIp?.includes(":") ? `[${hostIp}]` : hostIp;
    return `${address ? `${address}:` : ""}${hostPort}:${port}/${protocol}`;
  });
  return [...byText].map(([text, [first, second]]) => {
    if (!isDualStack || !first || second || first.hostIp) return text;
    return `${familyOf(first.ip) === 4 ? "0.0.0.0" : "[::]"}:${text}`;
  });
}
