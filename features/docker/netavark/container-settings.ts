/**
 * Asks podman for the settings of a starting container, because netavark passes a driver neither its labels nor its other
 * networks.
 *
 * podman holds the locks of the container, its pod and the networks until the driver has answered. `inspect`, `ps`,
 * `network inspect` and the API would wait for them, and so would `generate spec` for the pod itself.
 *
 * Cost: one run of podman per interface, a further one for a pod, and one for the image of a container with labels.
 *
 * Sources: podman-generate-spec(1); `network_config_dir` in containers.conf(5); pkg/domain/infra/abi/play.go of podman 5.
 */
import { execFile } from "node:child_process";
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import * as z from "zod";
import { FabricError } from "../../../base/errors/index.ts";
import { parseJson } from "../../../base/text/index.ts";
import { gateway4 } from "../../../overlay/index.ts";
import type { AttachRequest, PodmanSettings } from "../../../plugins/index.ts";
import { containerName } from "../../../plugins/index.ts";
import { readFields } from "../registrar/fields.ts";
import { ownLabelsOf, requestDigests } from "../registrar/requests.ts";

export const podmanLimits = {
  /** Time for podman to report the settings of a starting container. The rest of the driver's time is for the attachment. */
  askMs: 30_000,
  /** Maximum size of a container's specification. */
  specBytesMax: 1024 * 1024,
  /** Maximum number of names under which a container of a pod is looked for. */
  memberNamesMax: 8,
  /** Maximum length of podman's error in the status. */
  failureCharsMax: 200,
};

export interface Podman {
  /** Returns the output of `podman generate spec`; undefined if podman has no such container. */
  spec(container: string, signal: AbortSignal): Promise<string | undefined>;
  /** Returns the labels of an image as JSON. */
  imageLabels(image: string, signal: AbortSignal): Promise<string | undefined>;
  /** Returns the file of a network; undefined for podman's default network, which has none. */
  network(name: string): Promise<string | undefined>;
}

export interface StartingContainer {
  readonly id: string;
  /** For the infra container of a pod, the pod's name. */
  readonly name: string;
  readonly aliases: readonly string[];
}

const texts = z.record(z.string(), z.string()).nullish();
const words = z.array(z.string()).nullish();
const specSchema = z.object({
  pod: z.string().optional(),
  image: z.string().optional(),
  labels: texts,
  env: texts,
  command: words,
  containerCreateCommand: words,
  Networks: z.record(z.string(), z.unknown()).nullish(),
});
type Spec = z.infer<typeof specSchema>;

const networkSchema = z.object({
  dns_enabled: z.boolean(),
  internal: z.boolean().optional(),
  network_dns_servers: words,
});

function askPodman(words: readonly string[], signal: AbortSignal): Promise<string | undefined> {
  // podman would act on the variables that systemd has set for the agent.
  const env = Object.fromEntries(
    Object.entries(process.env).filter(([name]) => /^(PATH$|CONTAINERS_)/.test(name)),
  );
  return new Promise((resolve, reject) => {
    execFile(
      "podman",
      words,
      { env, signal, maxBuffer: podmanLimits.specBytesMax },
      (error, stdout, stderr) => {
        if (!error) resolve(stdout);
        else if (stderr.includes("could not find a pod or container")) resolve(undefined);
        else reject(new Error(stderr.trim().split("\n").at(-1) || error.message));
      },
    );
  });
}

export const installedPodman: Podman = {
  spec: (container, signal) => askPodman(["generate", "spec", "--compact", "--", container], signal),
  imageLabels: (image, signal) =>
    askPodman(["image", "inspect", "--format={{json .Labels}}", "--", image], signal),
  network: (name) =>
    readFile(join("/etc/containers/networks", `${name}.json`), "utf8").catch(() => undefined),
};

/** Never throws, because a container must also start on a host without policies. */
export async function readSettings(podman: Podman, container: StartingContainer): Promise<PodmanSettings> {
  const signal = AbortSignal.timeout(podmanLimits.askMs);
  const specOf = async (name: string) => {
    const text = await podman.spec(name, signal);
    if (text === undefined) return undefined;
    const spec = specSchema.safeParse(parseJson(text)).data;
    if (!spec) throw new FabricError("CNI_UNDECODABLE", "its answer is not a specification");
    return spec;
  };
  try {
    const spec = await specOf(container.id);
    if (!spec) return { failure: "its default storage has no such container" };
    const member = spec.pod ? await kubeMember(spec.pod, container, specOf) : undefined;
    const labels = { ...spec.labels, ...member?.labels };
    const { image } = member ?? spec;
    const ofImage =
      image && Object.keys(labels).length > 0 ? await podman.imageLabels(image, signal) : undefined;
    const fromImage = requestDigests({
      labels: texts.parse(JSON.parse(ofImage ?? "null")) ?? {},
      environment: {},
    });
    return {
      labels,
      ownLabels: ownLabelsOf({ labels, fromImage }),
      ...(spec.pod && { isPod: true }),
      ...(readFields(labels, (member ?? spec).env ?? {}).isNamed && { asksForService: true }),
      ...(await resolversOf(podman, spec)),
    };
  } catch (error) {
    const why = error instanceof Error ? error.message : String(error);
    return {
      failure: signal.aborted ? "it did not answer in time" : why.slice(0, podmanLimits.failureCharsMax),
    };
  }
}

/** The labels of the request win over those that podman has reported. */
export function withLabels(
  settings: PodmanSettings,
  given: Readonly<Record<string, string>>,
): PodmanSettings {
  return {
    ...settings,
    labels: { ...settings.labels, ...given },
    ownLabels: { ...settings.ownLabels, ...given },
  };
}

/**
 * Finds a container of a pod of `podman kube play`, which gives the pod's labels to all but the infra container. It calls them
 * POD-NAME, or NAME with `--no-pod-prefix`, and makes each NAME an alias of the pod, unless the pod has that name too.
 */
async function kubeMember(
  podId: string,
  { id, name, aliases }: StartingContainer,
  specOf: (name: string) => Promise<Spec | undefined>,
): Promise<Spec | undefined> {
  const names = aliases.filter((alias) => alias !== name && !id.startsWith(alias));
  const candidates = [...names, name].flatMap((each) =>
    // podman would take such a word for the pod itself.
    each === name || podId.startsWith(each) ? [`${name}-${each}`] : [`${name}-${each}`, each],
  );
  for (const candidate of candidates.slice(0, podmanLimits.memberNamesMax)) {
    const spec = await specOf(candidate);
    if (spec?.pod === podId) return spec;
  }
  return undefined;
}

/** aardvark-dns forwards to the servers of `--dns`, else to those of the networks. It forwards nothing for internal networks. */
async function resolversOf(podman: Podman, spec: Spec): Promise<Pick<PodmanSettings, "ownDns" | "aardvark">> {
  const served = [];
  for (const name of Object.keys(spec.Networks ?? {})) {
    const network = networkSchema.safeParse(parseJson((await podman.network(name)) ?? "")).data;
    if (network?.dns_enabled) served.push({ name, ...network });
  }
  const own = ownDnsOf(spec);
  const isHeddle = (servers: readonly string[]) =>
    servers.length > 0 && servers.every((server) => server === gateway4);
  const ownDns = own.length > 0 && !isHeddle(own) ? { ownDns: own } : {};
  const outer = served.filter(({ internal }) => !internal);
  const shown = outer.find((each) => !isHeddle(each.network_dns_servers ?? [])) ?? outer[0] ?? served[0];
  if (!shown) return ownDns;
  const forwards = isHeddle(own.length > 0 ? own : (shown.network_dns_servers ?? []));
  const upstream = shown.internal ? "none" : forwards ? "heddle" : "other";
  return { ...ownDns, aardvark: { network: shown.name, upstream } };
}

/** The specification lacks the field, but has the command line, unless the container came from a pod or the API. */
function ownDnsOf({ containerCreateCommand, command }: Spec): readonly string[] {
  const line = containerCreateCommand ?? [];
  const start = line.length - (command ?? []).length;
  const options = command?.every((word, at) => line[start + at] === word) ? line.slice(0, start) : line;
  return options.flatMap((word, at) => {
    const value = word === "--dns" ? options[at + 1] : /^--dns=(.*)/.exec(word)?.[1];
    return value === undefined || value === "none" ? [] : value.split(",");
  });
}

/** For podman's CNI backend. Further arguments of CNI_ARGS win over the labels, and stand in for them if podman reports none. */
export async function settingsForCni(request: AttachRequest): Promise<PodmanSettings> {
  const { containerId: id, aliases = [], labels: given = {} } = request;
  const container = { id, name: containerName(request), aliases };
  // The result of the plugin decides the name servers here, so the settings of DNS do not count.
  const { ownDns: _, aardvark: __, ...settings } = await readSettings(installedPodman, container);
  const hasOwn = Object.keys(given).some((key) => !/^(K8S_POD_.*|IgnoreUnknown|IP|MAC)$/.test(key));
  return settings.labels || hasOwn ? withLabels(settings, given) : settings;
}
