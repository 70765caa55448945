/** Traefik in the comparison: its service with each provider, and the observation of its routes. */
import type { Host } from "../lab/host.ts";
import { programs } from "../lab/programs.ts";
import type { Service } from "./project.ts";

const { traefik } = programs("traefik");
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
  readonly using?: readonly string[];
  readonly tls?: object;
}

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
    volumes: [`${traefik}:/traefik:ro`, `${plainSocket}:/var/run/docker.sock`],
  };
}

/** The changes of the guide's section "Traefik". */
export function traefikAcrossHosts({ networks: _, ports: __, command, ...service }: Service): Service {
  const flags = (command ?? []).flatMap((flag) => {
    if (sharedFlag.test(flag)) return flag.replace(/docker/i, "consulcatalog");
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
    volumes: [`${traefik}:/traefik:ro`],
  };
}

/** Returns Traefik's routers, services and middlewares, and its answers to `urls` and to one request per HTTP router. */
export async function observeTraefik(
  host: Host,
  client: Host,
  urls: readonly string[],
  withLabels: (text: string) => string,
): Promise<Map<string, string>> {
  const curl = async (...words: readonly string[]) =>
    (await client.runAsync(["curl", "-sk", "--noproxy", "*", "--max-time", "3", ...words])).stdout;
  const api = async (path: string) =>
    JSON.parse((await curl(`${host.address}:${apiPort}/api/${path}`)) || "null");
  const objects: Record<string, Record<string, Router>> | null = await api("rawdata");
  if (!objects) return new Map([["Traefik", "does not answer"]]);
  const seen = new Map<string, string>();
  const neutral = (text: string) => withLabels(text).replace(/@(docker|consulcatalog)\b/g, "");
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
  for (const url of new Set([...urls, ...derived])) {
    const answer = await curl(
      "--connect-to",
      `::${host.address}:`,
      "-w",
      " %{http_code} %{redirect_url}",
      url,
    );
    // A service with several containers answers with any of them.
    seen.set(
      `Traefik answers ${url}`,
      neutral(answer).replace(/-\d+@/, "@").replace(/\s+/g, " ").trim().slice(-200),
    );
  }
  return seen;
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
      return key === "serverStatus" ? undefined : each;
    }),
  );
}
