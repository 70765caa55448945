/**
 * Finds the routers, services and middlewares of Traefik that instances define differently in their tags. Traefik then drops the whole
 * object, and its requests get a 404 on all hosts (traefik#8256). Each tenant runs a Traefik of its own, so instances of
 * different tenants never conflict.
 *
 * Cost: one pass over the instances of the services that have Traefik's tags.
 */
import type { ServiceInstance } from "../model.ts";
import type { RegistryReads } from "../reads.ts";

export interface RouterConflict {
  /** For example `router shop`. */
  readonly subject: string;
  /** One setting that differs, such as `rule`. Values are left out, because they may be secrets. */
  readonly setting: string;
  /** Two instances that disagree. */
  readonly instances: readonly [ServiceInstance, ServiceInstance];
}

type Settings = ReadonlyMap<string, string>;

const enabling = "traefik.enable=true";
const definingTag = /^traefik\.(http|tcp|udp)\.(router|service|middleware)s\.([^.=]+)\.([^=]+)=(.*)$/is;

export function routerConflicts(
  registry: Pick<RegistryReads, "serviceNames" | "service">,
  tenantOf: (service: string) => string | undefined = () => undefined,
): readonly RouterConflict[] {
  const first = new Map<string, { readonly instance: ServiceInstance; readonly settings: Settings }>();
  const conflicts = new Map<string, RouterConflict>();
  const routed = [...registry.serviceNames()].filter(([, tags]) => tags.includes(enabling));
  for (const instance of routed.flatMap(([name]) => registry.service(name)).filter(isUsed))
    for (const [subject, settings] of objectsOf(instance)) {
      const scoped = `${tenantOf(instance.service.name) ?? ""} ${subject}`;
      const other = first.get(scoped) ?? { instance, settings };
      first.set(scoped, other);
      const setting = [...settings.keys(), ...other.settings.keys()].find(
        (key) => settings.get(key) !== other.settings.get(key),
      );
      if (setting !== undefined && !conflicts.has(scoped))
        conflicts.set(scoped, { subject, setting, instances: [other.instance, instance] });
    }
  return [...conflicts.values()];
}

function isUsed({ service, checks }: ServiceInstance): boolean {
  return service.tags.includes(enabling) && checks.every(({ status }) => status !== "critical");
}

function objectsOf({ service }: ServiceInstance): ReadonlyMap<string, Settings> {
  const objects = new Map<string, Map<string, string>>();
  for (const tag of service.tags) {
    const [, protocol = "", kind = "", name, setting = "", value = ""] = definingTag.exec(tag) ?? [];
    if (name === undefined) continue;
    const subject = `${/http/i.test(protocol) ? "" : `${protocol.toUpperCase()} `}${kind.toLowerCase()} ${name}`;
    const settings = objects.get(subject) ?? new Map<string, string>();
    objects.set(subject, settings);
    // Each instance adds its own server to a service.
    if (!/^loadbalancer\.server\./i.test(setting)) settings.set(setting.toLowerCase(), value);
  }
  // A router without a service gets the only one of its instance, or else one with the instance's name.
  for (const [subject, settings] of objects) {
    const [, protocol] = /^(TCP |UDP |)router /.exec(subject) ?? [];
    if (protocol === undefined || settings.has("service")) continue;
    const defined = [...objects.keys()].find((each) => each.startsWith(`${protocol}service `));
    settings.set(
      "service",
      defined?.split(" ").at(-1) ?? service.name.match(/[\p{L}\p{N}]+/gu)?.join("-") ?? "",
    );
  }
  return objects;
}
