/** The steps of a project's life after its first `up`, for any Compose file. Pure. */
import { hostsOf } from "./across-hosts.ts";
import { type ComposeCase, mapValues, type Patch } from "./compose-case.ts";
import type { Project, Service } from "./project.ts";
import { isProxy } from "./traefik.ts";

/** Returns the case's steps, in which the word `life` stands for a whole life. */
export function stepsOf(given: ComposeCase): readonly string[] {
  return ["up", ...given.steps.flatMap((step) => (step === "life" ? lifeOf(given) : step))];
}

function lifeOf(given: ComposeCase): readonly string[] {
  const repeatable = Object.entries(given.project.services)
    .filter(([name, service]) => hostsOf(given, name).length === 1 && canRunTwice(service))
    .map(([name, service]) => ({ name, service }));
  const [run] = repeatable;
  const scaled = repeatable.find(
    ({ service }) => !service.container_name && !service.ports?.some(({ published }) => published),
  );
  // A container that shares another's network must start after it.
  const tenants = Object.entries(given.project.services)
    .filter(([, { network_mode, profiles }]) => network_mode?.startsWith("service:") && !profiles)
    .map(([name]) => name);
  const again = tenants.length > 0 ? `; restart --no-deps ${tenants.join(" ")}` : "";
  return [
    `restart${again}`,
    "stop; start",
    "change; up",
    ...(run ? [`run ${run.name}`] : []),
    ...(scaled ? [`up --scale=${scaled.name}=${(scaled.service.scale ?? 1) + 1} ${scaled.name}`] : []),
    "down --remove-orphans; up",
  ];
}

function canRunTwice(service: Service): boolean {
  const isFixed = /"(ipv[46]_address|mac_address|link_local_ips)"/.test(JSON.stringify(service));
  return !isFixed && !isProxy(service) && !service.network_mode && !service.profiles;
}

/**
 * Returns the case after a command that edits its file, and undefined for a command of Compose. `change` makes Compose
 * recreate every service. `cure` carries out the cures, after which their differences are no longer expected.
 */
export function edited(given: ComposeCase, command: string): ComposeCase | undefined {
  const withPatch = (project: Project, services: Patch) => patched(project, { services }) as Project;
  const { project, differences } = given;
  if (command === "change") {
    const changes = mapValues(project.services, () => ({ environment: { CHANGED: "true" } }));
    return { ...given, project: withPatch(project, changes) };
  }
  if (command !== "cure") return undefined;
  return {
    ...given,
    project: differences.reduce((sum, { cure = {} }) => withPatch(sum, cure), project),
    isCured: true,
    differences: differences.filter(({ cure }) => !cure),
  };
}

/** RFC 7396. */
function patched(target: unknown, patch: unknown): unknown {
  if (!isObject(patch)) return patch;
  const before = isObject(target) ? target : {};
  const after = { ...before, ...mapValues(patch, (value, key) => patched(before[key], value)) };
  return Object.fromEntries(Object.entries(after).filter(([key]) => patch[key] !== null));
}

function isObject(value: unknown): value is Patch {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}
