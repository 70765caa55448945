/** Traefik in the comparison: its service with each provider, and the observation of its routes. */
import { existsSync } from "node:fs";
import type { Host } from "../lab/host.ts";
import { programs } from "../lab/programs.ts";
import type { Project, Service } from "./project.ts";

const { traefik } = programs("traefik");
/** The program is linked dynamically. */
const programVolumes = [
  `${traefik}:/traefik:ro`,
  ...["/lib", "/lib64"].filter(existsSync).map((each) => `${each}:${each}:ro`),
];
const apiPort = 18080;
/** `Comparison` links this path to the socket of the plain engine. */
export const plainSocket = "/run/plain-docker.sock";

const ownFlags = [
  "--api.insecure=true",
  "--global.checknewversion=false",
  `--entrypoints.traefik.address=:${apiPort}`,
  "--providers.providersthrottleduration=100ms",
];
/** The flags of the Docker provider that the catalog provider has too. */
const sharedFlag = /^--providers\.docker\.(defaultrule|constraints)=/i;

interface Router {
  readonly name: string;
  readonly provider: string;
  readonly rule?: string;
  readonly service?: string;
  readonly using?: readonly string[];
  readonly tls?: object;
}

/** By kind and by name. */
type Objects = Readonly<Record<string, Readonly<Record<string, Router>>>>;

/** Recognises the service of a file. */
export function isTraefik({ image = "" }: Service): boolean {
  return /(^|\/)traefik(:|@|$)/.test(image);
}

/** Recognises the result of `traefikOnOneHost`. */
export function isProxy({ entrypoint }: Service): boolean {
  return String(entrypoint) === "/traefik";
}

/** Keeps the flags for the provider and the entry points, and publishes each entry point at its own port. */
export function traefikOnOneHost(standIn: Service, { command }: Service): Service {
  const given = (command ?? []).filter((flag) =>
    /^--(providers\.docker\.(?!endpoint)|entrypoints\.(?!traefik\.)[^.]+\.address=)/i.test(flag),
  );
  const hasEntryPoint = given.some((flag) => /^--entrypoints/i.test(flag));
  const flags = [...given, ...(hasEntryPoint ? [] : ["--entrypoints.web.address=:80"]), ...ownFlags];
  const ports = flags.flatMap((flag) => /\.address=.*:(\d+)$/i.exec(flag)?.[1] ?? []);
  return {
    ...standIn,
    entrypoint: ["/traefik"],
    command: ["--providers.docker=true", ...flags],
    environment: {},
    ports: standIn.network_mode ? [] : ports.map((port) => ({ target: Number(port), published: port })),
    volumes: [...programVolumes, `${plainSocket}:/var/run/docker.sock`],
  };
}

/** The changes of the guide's section "Traefik". */
export function traefikAcrossHosts({ networks: _, ports: __, command, ...service }: Service): Service {
  const flags = (command ?? []).flatMap((flag) => {
    if (sharedFlag.test(flag))
      return flag
        .replace(/docker/i, "consulcatalog")
        .replaceAll("com.docker.compose.", "traefik.com.docker.compose.")
        .replaceAll(".ContainerName", 'index .Labels "traefik.container"')
        .replace(/Label\(`([^`]*)`, *`([^`]*)`\)/g, "Tag(`$1=$2`)");
    return /^--providers\.docker/i.test(flag) ? [] : flag;
  });
  return {
    ...service,
    network_mode: "host",
    command: [
      ...flags,
      "--providers.consulcatalog.exposedbydefault=false",
      "--providers.consulcatalog.watch=true",
    ],
    volumes: programVolumes,
  };
}

/** Returns Traefik's routers, services and middlewares, and its answers to the case's requests and to one request per HTTP router. */
export async function observeTraefik(
  host: Host,
  client: Host,
  { project, requests }: { readonly project: Project; readonly requests: readonly string[] },
  withLabels: (text: string) => string,
): Promise<Map<string, string>> {
  const curl = async (...words: readonly string[]) =>
    (await client.runAsync(["curl", "-sk", "--noproxy", "*", "--max-time", "3", ...words])).stdout;
  const api = async (path: string) =>
    JSON.parse((await curl(`${host.address}:${apiPort}/api/${path}`)) || "null");
  const raw: Objects | null = await api("rawdata");
  if (!raw) return new Map([["Traefik", "does not answer"]]);
  const seen = new Map<string, string>();
  const objects = withoutReleasedNames(raw, project);
  const neutral = (text: string) =>
    sameServers(withLabels(text), project).replace(/@(docker|consulcatalog)\b/g, "");
  for (const [kind, byName] of Object.entries(objects))
    for (const [name, value] of Object.entries(byName))
      if (!name.endsWith("@internal"))
        seen.set(`Traefik's ${kind} have ${neutral(name)}`, canonical(value, neutral));
  const entryPoints: readonly { name: string; address: string }[] = await api("entrypoints");
  const derived = Object.entries(objects["routers"] ?? {}).flatMap(([name, router]) => {
    const address = entryPoints.find(
      (each) => each.name !== "traefik" && router.using?.includes(each.name),
    )?.address;
    return address && !name.endsWith("@internal") ? urlOf(router, address.replace(/.*:/, "")) : [];
  });
  for (const url of new Set([...requests, ...derived])) {
    const answer = await curl(
      "--connect-to",
      `::${host.address}:`,
      "-w",
      " %{http_code} %{redirect_url}",
      url,
    );
    // A service with several containers answers with any of them, also with one of `run`.
    seen.set(
      `Traefik answers ${url}`,
      neutral(answer)
        .replace(/(-run)?-\d+@/, "@")
        .replace(/\s+/g, " ")
        .trim()
        .slice(-200),
    );
  }
  return seen;
}

/**
 * Beside the Docker provider's default names, Heddle has its own, `PROJECT-SERVICE`, and routers use these. A router
 * without a rule has the Docker provider's rule as `NAME-docker`. An object is left out only if its counterpart exists.
 */
function withoutReleasedNames(objects: Objects, { name: project, services }: Project): Objects {
  const normal = (name: string) => name.replace(/[\W_]+/g, "-");
  const renamed = new Map(
    Object.keys(services)
      .map((each) => [normal(`${project}-${each}`), normal(`${each}-${project}`)] as const)
      .filter(([released, usual]) => released !== usual),
  );
  const kinds = Object.entries(objects).map(([kind, byName]) => {
    const has = (name?: string) => `${name}@consulcatalog` in byName;
    const kept = Object.entries(byName).flatMap(([key, value]) => {
      const [name = "", provider] = key.split("@");
      if (provider !== "consulcatalog") return [[key, value]];
      if (has(renamed.get(name)) || has(`${name}-docker`)) return [];
      const service = renamed.get(value.service ?? "");
      return [[key.replace("-docker@", "@"), { ...value, ...(service && { service }) }]];
    });
    return [kind, Object.fromEntries(kept)];
  });
  return Object.fromEntries(kinds);
}

/** On Heddle, Traefik reaches a container by its full name, one on a bridge by its published port, and itself on its host. */
function sameServers(text: string, { services, networks }: Project): string {
  let same = text.replace(/\.[\w-]+\.docker\.heddle\b/g, "");
  for (const [name, service] of Object.entries(services)) {
    if (isProxy(service)) same = same.replace(new RegExp(`\\b${name}-1@[\\w-]+`, "g"), "host");
    const network = networks[Object.keys(service.networks ?? {})[0] ?? ""]?.name;
    for (const { published, target } of isProxy(service) ? [] : (service.ports ?? []))
      same = same.replaceAll(`//host:${published}"`, `//${name}-1@${network}:${target}"`);
  }
  return same;
}

function urlOf({ rule = "", tls }: Router, port: string): string {
  const host = /\bHost\(`([^`]+)`/.exec(rule)?.[1] ?? "any.test";
  const path = /\bPath(?:Prefix)?\(`([^`]+)`/.exec(rule)?.[1] ?? "/";
  return `${tls ? "https" : "http"}://${host}:${port}${path}`;
}

/** Returns JSON in which the order of servers does not matter. */
function canonical(value: unknown, neutral: (text: string) => string): string {
  return neutral(
    JSON.stringify(value, (key, each) => {
      if (key === "servers")
        return each.map((server: object) => neutral(JSON.stringify(Object.values(server)))).toSorted();
      return key === "serverStatus" || key === "usedBy" ? undefined : each;
    }),
  );
}
