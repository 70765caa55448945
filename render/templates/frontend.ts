/** Logic shared by the built-in modules: which services they publish, where, and to which servers. */
import { FabricError } from "../../base/errors/index.ts";
import type { Fabric, Instance, ServiceOptions } from "../author.ts";

export interface Frontend {
  /** `NAME` or `NAME@DATACENTER`. */
  readonly service: string;
  /** Empty: all addresses of the host. */
  readonly host: string;
  readonly port: number;
}

export const portDefault = 8080;

/** Parses `NAME`, `NAME=PORT` or `NAME=HOST:PORT`. @throws CLI_USAGE */
export function parseFrontends(texts: readonly string[]): readonly Frontend[] {
  const frontends = texts.map(parseFrontend);
  for (const [at, { host, port, service }] of frontends.entries()) {
    const other = frontends.slice(0, at).find((each) => each.port === port && each.host === host);
    if (other)
      throw new FabricError(
        "CLI_USAGE",
        `read --service: ${other.service} and ${service} have port ${port}; give one another port, for example --service ${service}=${port + 1}`,
      );
  }
  return frontends;
}

function parseFrontend(text: string): Frontend {
  const at = text.lastIndexOf("=");
  const service = at < 0 ? text : text.slice(0, at);
  const place = at < 0 ? String(portDefault) : text.slice(at + 1);
  const match = /^(?:(\[[0-9a-f:.]+\]|[\w.-]+):)?(\d{1,5})$/i.exec(place);
  const port = Number(match?.[2]);
  if (service !== "" && match && port >= 1 && port <= 65_535) return { service, host: match[1] ?? "", port };
  throw new FabricError(
    "CLI_USAGE",
    `read --service ${JSON.stringify(text)}: expected NAME, NAME=PORT or NAME=HOST:PORT, for example web=8080`,
  );
}

export interface Backend {
  readonly name: string;
  readonly frontends: readonly Frontend[];
  readonly servers: readonly Server[];
}

/** Returns one backend per service, which may have several frontends. @throws RENDER_NO_SERVER */
export function backendsOf(
  fabric: Fabric,
  all: readonly Frontend[],
  options: ServiceOptions,
): readonly Backend[] {
  return [...Map.groupBy(all, ({ service }) => service)].map(([target, frontends]) => {
    const [, service = target, datacenter] = /^(.+)@([\w-]+)$/.exec(target) ?? [];
    const instances = fabric.service(service, {
      ...options,
      usable: true,
      ...(datacenter && { datacenter }),
    });
    return { name: identifier(target), frontends, servers: serversOf(instances) };
  });
}

/** Returns a name that both formats accept, and that differs for different services. */
export function identifier(service: string): string {
  return service.replace(/[^A-Za-z0-9.-]/gu, (char) => `_${(char.codePointAt(0) ?? 0).toString(16)}_`);
}

export interface Server {
  readonly hostPort: string;
  /** From 1 to 256, in proportion to the weights of the instances. */
  readonly weight: number;
}

const weightMax = 256;

/** Returns one server per address and port. */
export function serversOf(instances: readonly Instance[]): readonly Server[] {
  const byPlace = new Map(instances.map((instance) => [instance.hostPort, instance]));
  const heaviest = byPlace.values().reduce((max, { weight }) => Math.max(max, weight), 0);
  const scale = heaviest > weightMax ? weightMax / heaviest : 1;
  return [...byPlace.values()].map(({ hostPort, weight }) => ({
    hostPort,
    weight: Math.max(1, Math.round(weight * scale)),
  }));
}
