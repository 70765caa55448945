/**
 * Observes a deployment: what each container resolves and reaches, which source address a server sees, and which ports are published. An observation is a
 * sentence and its answer, such as `web-1 resolves db with musl` and `db-1@shop_back`. Neither contains an address or an
 * ID, so two deployments can be compared.
 */
import type { Host } from "../lab/host.ts";
import { outsideServer } from "../lab/outside-names.ts";
import { type ComposeCase, ownPort } from "./compose-case.ts";
import type { Deployment, RunningContainer } from "./deployment.ts";
import { askProxies } from "./first-address.ts";
import type { Port, Service } from "./project.ts";
import { ask, libraries } from "./stand-in.ts";
import { isProxy, observeTraefik } from "./traefik.ts";

export type Observations = Map<string, string>;

export interface Surroundings {
  /** A machine outside of all hosts. */
  readonly outsider: Host;
  /** The path of the stand-in's program on every host. */
  readonly program: string;
}

/** A question of `stand-in.c`, by the words that describe it. */
type Questions = readonly (readonly [words: string, question: string])[];

/** The outsider is the router of the laboratory, which has an address beside each host. */
const ofOutsider = /^10\.77\.\d+\.1$/;
const recordTypes = { MX: 15, TXT: 16 };

export async function observe(
  given: ComposeCase,
  deployment: Deployment,
  { outsider, program }: Surroundings,
): Promise<Observations> {
  const { project } = given;
  const all = deployment.containers();
  const serviceOf = ({ service }: RunningContainer) => project.services[service] ?? {};
  // Traefik changes its network, as the guide says, so only its routes are compared.
  const containers = given.onlyRoutes ? [] : all.filter((each) => !isProxy(serviceOf(each)));
  const withLabels = labeller(deployment, all);
  const seen: Observations = new Map([
    [
      "containers",
      all
        .map(({ label }) => label)
        .toSorted()
        .join(" "),
    ],
  ]);
  const record = async (
    command: readonly string[],
    questions: Questions,
    sentence: (words: string) => string,
  ) => {
    const answers = await ask(
      command,
      questions.map(([, question]) => question),
    );
    for (const [words, question] of questions) {
      const [answer = "", source] = withLabels(answers.get(question) ?? "").split(" from ");
      seen.set(sentence(words), normalised(question, answer));
      if (source)
        seen.set(
          sentence(words).replace(" reaches ", " appears to "),
          source.replace(ofOutsider, "the outsider"),
        );
    }
  };
  const lookups = lookupsOf(given, containers);
  const calls = callsOf(given, containers);
  const probes = containers.flatMap((container) => {
    const { label, pid, engine } = container;
    const { hostname, domainname } = serviceOf(container);
    // Docker writes a container's own name into /etc/hosts once per network, in a random order.
    const ownNames = [`the ID of ${label}`, hostname, `${hostname}.${domainname}`];
    const asked = lookups.filter(([words]) => container.addresses.size < 2 || !ownNames.includes(words));
    const inside = ["nsenter", `--target=${pid}`, "--net", "--mount", "--uts"];
    const ports = (serviceOf(container).ports ?? []).map((port) => publishedAt(container, port));
    const callsAt = (ip: string): Questions =>
      ports.flatMap(({ words, protocol, number }) =>
        number ? [[words, `${protocol}/${ip}/${number}`]] : [],
      );
    for (const { words, shown } of ports) seen.set(`docker port shows ${words}`, shown);
    for (const [network, mac] of Object.entries(container.macs))
      if (JSON.stringify(serviceOf(container)).includes(`"${mac}"`) && mac)
        seen.set(`${label} in ${network} has`, mac);
    const throughProxies = async (backend: string) => {
      // Any replica may be the first.
      for (const [proxy, answer] of await askProxies(container, backend, ownPort(project, backend)))
        seen.set(`${proxy} in ${label} gets from ${backend}`, withLabels(answer).replace(/-\d+@/, "@"));
    };
    return [
      ...given.backends.map(throughProxies),
      ...libraries.map((library) =>
        record([...inside, `/${library}`], asked, (words) => `${label} resolves ${words} with ${library}`),
      ),
      record(
        [...inside, "/musl"],
        [...calls, ...callsAtGateway(given, serviceOf(container))],
        (words) => `${label} reaches ${words}`,
      ),
      record(
        [...outsider.enter, program],
        callsAt(engine.host.address),
        (words) => `an outsider reaches ${words}`,
      ),
      record([...engine.host.enter, program], callsAt("127.0.0.1"), (words) => `its host reaches ${words}`),
    ];
  });
  await Promise.all(probes);
  const proxy = all.find((each) => isProxy(serviceOf(each)));
  if (!proxy && Object.values(project.services).some(isProxy)) seen.set("Traefik", "does not run");
  if (proxy)
    for (const [sentence, answer] of await observeTraefik(proxy.engine.host, outsider, given, withLabels))
      seen.set(sentence, answer);
  return seen;
}

function normalised(question: string, answer: string): string {
  if (question.startsWith("name/")) return [...new Set(answer.split(" "))].toSorted().join(" ");
  if (!question.startsWith("address/")) return answer;
  // Where Docker has no reverse name, Heddle gives one of its own names.
  return answer.endsWith(".consul") ? "nothing" : answer.toLowerCase().replace(/-run-\w+/, "-run");
}

/** Returns a function that replaces addresses and IDs in a text. */
function labeller(
  { engines }: Deployment,
  containers: readonly RunningContainer[],
): (text: string) => string {
  const labels = new Map<string, string>();
  for (const { host } of engines) labels.set(host.address, "host");
  for (const { label, shortId, addresses, gateways } of containers) {
    for (const ip of gateways) labels.set(ip, "a gateway");
    labels.set(shortId, `${label}'s ID`);
    for (const [words, ip] of addresses) labels.set(ip, words);
  }
  return (text) =>
    text.replace(
      /\d+(\.\d+){3}|\b[\da-f]*:[\da-f]*:[\da-f:]+|\b[\da-f]{12}\b/g,
      (each) => labels.get(each) ?? each,
    );
}

function lookupsOf(
  { project, names, addresses }: ComposeCase,
  containers: readonly RunningContainer[],
): Questions {
  const ofServices = Object.entries(project.services).flatMap(([name, service]) =>
    isProxy(service) ? [] : namesOf(name, service),
  );
  const qualified = Object.entries(project.services).flatMap(([name, service]) =>
    Object.keys(isProxy(service) ? {} : (service.networks ?? {})).map(
      (key) => `${name}.${project.networks[key]?.name}`,
    ),
  );
  const plain = new Set([...ofServices, ...qualified, ...names, "api.example.org", "missing"]);
  return [
    ...plain.values().map((name) => [name, `name/${name}`] as const),
    ...addresses.map((ip) => [`the address ${ip}`, `address/${ip}`] as const),
    ...names.flatMap((name) =>
      Object.entries(recordTypes).map(
        ([type, number]) => [`${type} of ${name}`, `record/${name}/${number}`] as const,
      ),
    ),
    ...containers.flatMap(
      ({ label, name, shortId, addresses }): Questions => [
        [`the name of ${label}`, `name/${name}`],
        [`the ID of ${label}`, `name/${shortId}`],
        ...addresses.entries().map(([words, ip]) => [`the address of ${words}`, `address/${ip}`] as const),
      ],
    ),
  ];
}

function namesOf(name: string, service: Service): string[] {
  const { hostname, domainname, networks = {}, links = [], external_links = [], extra_hosts = [] } = service;
  return [
    name,
    ...(hostname ? [hostname] : []),
    ...(hostname && domainname ? [`${hostname}.${domainname}`] : []),
    ...Object.values(networks).flatMap((each) => each?.aliases ?? []),
    ...[...links, ...external_links].flatMap((link) => link.split(":")),
    ...extra_hosts.map((entry) => entry.replace(/[=:].*/, "")),
  ];
}

function callsOf({ project }: ComposeCase, containers: readonly RunningContainer[]): Questions {
  return [
    ["a server outside", `tcp/${outsideServer(1)[0]}/80`],
    ...containers.flatMap(({ service, addresses }) =>
      [...addresses].map(([words, ip]) => [words, `tcp/${ip}/${ownPort(project, service)}`] as const),
    ),
  ];
}

/** Calls the published ports of all services by the names that `extra_hosts` gives to the host. */
function callsAtGateway({ project }: ComposeCase, { extra_hosts = [] }: Service): Questions {
  const ports = Object.values(project.services).flatMap((each) => (isProxy(each) ? [] : (each.ports ?? [])));
  const fixed = ports.filter(({ published = "" }) => /^\d+$/.test(published));
  return extra_hosts
    .flatMap((entry) => /^(.+)[=:]host-gateway$/.exec(entry)?.[1] ?? [])
    .flatMap((name) =>
      fixed.map(
        ({ published, protocol }) => [`${name}:${published}`, `${protocol}/${name}/${published}`] as const,
      ),
    );
}

/** A port that the engine chooses is called at the number that `docker port` shows. */
function publishedAt(
  { label, shownPorts }: RunningContainer,
  { target, published = "", protocol = "tcp" }: Port,
) {
  const shown = shownPorts[`${target}/${protocol}`];
  return {
    words: `port ${published || "any"}:${target}/${protocol} of ${label}`,
    protocol,
    number: /^\d+$/.test(published) ? published : shown,
    shown: shown ? "a number" : "nothing",
  };
}
