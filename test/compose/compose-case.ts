/**
 * A case of the comparison: a Compose file for one plain host, with stand-ins for its images. Compose itself resolves
 * variables, anchors and short forms. The optional key `x-comparison` of the file has the settings below.
 */
import { readFileSync } from "node:fs";
import { basename } from "node:path";
import { parse } from "yaml";
import * as z from "zod";
import { run } from "../lab/command.ts";
import { programs } from "../lab/programs.ts";
import type { Project, Service } from "./project.ts";
import { serveCommand, standInImage } from "./stand-in.ts";
import { isTraefik, traefikOnOneHost } from "./traefik.ts";

const texts = z.array(z.string()).default([]);

const settingsSchema = z.strictObject({
  /** The host of a service on Heddle. By default, the services alternate in the order of their names. */
  hosts: z.record(z.string(), z.literal([1, 2, "both"])).default({}),
  /** Networks that stay Docker's bridges on Heddle. */
  bridges: texts,
  /** Names to look up, beside all that the file gives. Those below `example.test` also exist outside. */
  names: texts,
  /** Addresses to look up, beside those of the containers. */
  addresses: texts,
  /** Services before which each container runs HAProxy and nginx (first-address.ts). */
  backends: texts,
  /** URLs to request from Traefik, beside one per router. */
  requests: texts,
  /** Compares only Traefik's routes, and not what the containers resolve and reach. */
  onlyRoutes: z.boolean().default(false),
  /**
   * Commands of Compose such as `stop web`, or `life`, `change` and `cure` (life.ts). The comparison is repeated after each
   * step; `;` joins several commands.
   */
  steps: z.array(z.string()).default(["life"]),
  /**
   * The expected differences: the row of the manual's table, the container that the status names, a pattern, and the
   * attributes by service with which the step `cure` carries out the row's cure. `null` removes an attribute.
   */
  differences: z
    .array(
      z.strictObject({
        id: z.string(),
        container: z.string(),
        observations: z.string(),
        cure: z.record(z.string(), z.unknown()).optional(),
      }),
    )
    .default([]),
});

export type Patch = Readonly<Record<string, unknown>>;

export type CaseSettings = z.infer<typeof settingsSchema>;

export interface ComposeCase extends CaseSettings {
  readonly project: Project;
  /** The cures were carried out, so the status must have no problem. */
  readonly isCured?: true;
}

/** A stand-in keeps only these attributes, so a foreign file gets no volume, device or privilege. */
const keptAttributes = new Set(
  `container_name dns dns_opt dns_search domainname environment expose external_links extra_hosts hostname labels
  links mac_address network_mode networks ports profiles restart scale`.split(/\s+/),
);
const firstOwnPort = 7001;

export const compose = programs("docker-compose")["docker-compose"];

export function readCase(path: string): ComposeCase {
  const written = parse(readFileSync(path, "utf8"), { merge: true, logLevel: "error" });
  const name = written.name ?? basename(path).replace(/\..*/, "").toLowerCase();
  const config = [compose, "-f", path, "-p", name, "--profile", "*", "config", "--format", "json"];
  const given = JSON.parse(run(config)) as Project;
  const services = mapValues(given.services, (service, key) =>
    isTraefik(service) ? traefikOnOneHost(kept(service), service) : standIn(given, key, service),
  );
  const settings = settingsSchema.parse(written["x-comparison"] ?? {});
  return { ...settings, project: { name, services, networks: given.networks ?? {} } };
}

/** Returns a port that only this service listens on, also where several share a network stack. */
export function ownPort({ services }: Project, service: string): number {
  return firstOwnPort + Object.keys(services).indexOf(service);
}

export function mapValues<From, To>(
  record: Readonly<Record<string, From>>,
  change: (value: From, key: string) => To,
): Record<string, To> {
  return Object.fromEntries(Object.entries(record).map(([key, value]) => [key, change(value, key)]));
}

/** A service that names the stand-in image itself keeps all its attributes, such as `healthcheck`. */
function standIn(project: Project, name: string, service: Service): Service {
  const ofLabels = Object.entries(service.labels ?? {}).filter(([key]) => /\.server\.port$/i.test(key));
  const ports = [
    ownPort(project, name),
    ...(service.expose ?? []).map((port) => Number.parseInt(port, 10)),
    ...(service.ports ?? []).map(({ target }) => target),
    ...ofLabels.map(([, port]) => Number(port)),
  ];
  return {
    ...(service.image === standInImage ? service : kept(service)),
    entrypoint: serveCommand(name, ports),
  };
}

function kept(service: Service): Service {
  const { deploy, depends_on = {} } = service;
  return {
    ...Object.fromEntries(Object.entries(service).filter(([key]) => keptAttributes.has(key))),
    ...(deploy?.replicas !== undefined && { scale: deploy.replicas }),
    depends_on: mapValues(depends_on, (each) => ({ ...each, condition: "service_started" })),
    image: standInImage,
  };
}
