/**
 * Finds the routers and middlewares of Traefik that instances define differently in their tags. Traefik then drops the whole
 * object, and its requests get a 404 on all hosts (traefik#8256).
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
const definingTag = /^traefik\.(http|tcp|udp)\.(router|middleware)s\.([^.=]+)\.([^=]+)=(.*)$/is;

export function routerConflicts(
  registry: Pick<RegistryReads, "serviceNames" | "service">,
): readonly RouterConflict[] {
  const first = new Map<string, { readonly instance: ServiceInstance; readonly settings: Settings }>();
  const conflicts = new Map<string, RouterConflict>();
  const routed = [...registry.serviceNames()].filter(([, tags]) => tags.includes(enabling));
  for (const instance of routed.flatMap(([name]) => registry.service(name)).filter(isUsed))
    for (const [subject, settings] of objectsOf(instance)) {
      const other = first.get(subject) ?? { instance, settings };
      first.set(subject, other);
      const setting = [...settings.keys(), ...other.settings.keys()].find(
        (key) => settings.get(key) !== other.settings.get(key),
      );
      if (setting !== undefined && !conflicts.has(subject))
        conflicts.set(subject, { subject, setting, instances: [other.instance, instance] });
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
    objects.set(subject, (objects.get(subject) ?? new Map()).set(setting.toLowerCase(), value));
  }
  return objects;
}
