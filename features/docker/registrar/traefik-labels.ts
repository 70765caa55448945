/**
 * Reads a container's labels as Traefik does: keys are case-insensitive, and they define routers, services and middlewares
 * per protocol. Pure.
 *
 * Source: https://doc.traefik.io/traefik/reference/routing-configuration/other-providers/docker/
 */
import { composeLabels, swarmLabels } from "../../../registry/index.ts";
import type { ContainerFacts } from "./facts.ts";

export type RouteProtocol = "http" | "tcp" | "udp";

export interface TraefikObject {
  /** The beginning of its labels, such as `traefik.http.routers.shop`. */
  readonly prefix: string;
  /** By the rest of the label in lower case, such as `rule`. Empty values are left out. */
  readonly settings: ReadonlyMap<string, string>;
}

export interface Section {
  readonly protocol: RouteProtocol;
  readonly routers: readonly TraefikObject[];
  readonly services: readonly TraefikObject[];
}

type Labelled = Pick<ContainerFacts, "labels">;

export const portSetting = "loadbalancer.server.port";
export const urlSetting = "loadbalancer.server.url";

/** Returns the labels `traefik.*`, sorted. The catalog provider would skip a tag that begins with a capital. */
export function traefikLabels({ labels }: Labelled): readonly (readonly [key: string, value: string])[] {
  return Object.entries(labels)
    .filter(([key]) => /^traefik\./i.test(key))
    .map(([key, value]) => [`traefik${key.slice("traefik".length)}`, value] as const)
    .sort(([a], [b]) => (a < b ? -1 : 1));
}

/** @param key in lower case, without `traefik.` */
export function traefikLabel(facts: Labelled, key: string): string | undefined {
  return traefikLabels(facts).find(([each]) => each.toLowerCase() === `traefik.${key}`)?.[1];
}

/** Returns true for the values that Traefik reads as true. */
export function isTrue(value = ""): boolean {
  return /^(true|t|1)$/i.test(value);
}

export function isTraefik(image: string): boolean {
  return /(^|\/)traefik(:|@|$)/.test(image);
}

export function isRouted(facts: Labelled): boolean {
  return isTrue(traefikLabel(facts, "enable"));
}

/** Returns the protocols for which Traefik makes services. HTTP is among them unless the labels are only for others. */
export function sectionsOf(facts: Labelled): readonly Section[] {
  const http = sectionOf(facts, "http");
  const others = [sectionOf(facts, "tcp"), sectionOf(facts, "udp")];
  const isUsed = ({ routers, services }: Section) => routers.length + services.length > 0;
  const hasHttp = isUsed(http) || objectsOf(facts, "http.middlewares").length > 0 || !others.some(isUsed);
  return [...(hasHttp ? [http] : []), ...others.filter(isUsed)];
}

/** Returns true if all services of the container have one of these settings, so that none is a default service. */
export function allServicesHave(facts: Labelled, ...some: readonly string[]): boolean {
  return sectionsOf(facts).every(
    ({ services }) =>
      services.length > 0 && services.every(({ settings }) => some.some((each) => settings.has(each))),
  );
}

/** Returns the name that the Docker or Swarm provider gives to the container's default router and service. */
export function defaultName({ name, labels }: Pick<ContainerFacts, "name" | "labels">): string {
  const { [composeLabels.project]: project, [composeLabels.service]: service } = labels;
  return normalize(project && service ? `${service}-${project}` : (labels[swarmLabels.service] ?? name));
}

/** Traefik's function of that name. */
export function normalize(name: string): string {
  return name.match(/[\p{L}\p{N}]+/gu)?.join("-") ?? "";
}

function sectionOf(facts: Labelled, protocol: RouteProtocol): Section {
  return {
    protocol,
    routers: objectsOf(facts, `${protocol}.routers`),
    services: objectsOf(facts, `${protocol}.services`),
  };
}

function objectsOf(facts: Labelled, kind: string): readonly TraefikObject[] {
  const objects = new Map<string, { readonly prefix: string; readonly settings: Map<string, string> }>();
  for (const [key, value] of traefikLabels(facts)) {
    const [, prefix = "", setting = ""] = /^((?:[^.]+\.){3}[^.]+)\.(.+)$/.exec(key) ?? [];
    const id = prefix.toLowerCase();
    if (!id.startsWith(`traefik.${kind}.`)) continue;
    const object = objects.get(id) ?? { prefix, settings: new Map() };
    objects.set(id, object);
    if (value !== "") object.settings.set(setting.toLowerCase(), value);
  }
  return [...objects.values()];
}
