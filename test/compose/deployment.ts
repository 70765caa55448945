/** A project on its engines: one plain engine, or Heddle's two. Runs Compose's commands, and lists the containers. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Engine } from "../lab/engine.ts";
import { compose } from "./compose-case.ts";
import type { Project } from "./project.ts";

export interface RunningContainer {
  /** The same in both deployments, such as `web-1`. */
  readonly label: string;
  readonly service: string;
  readonly engine: Engine;
  readonly pid: number;
  readonly resolvConf: string;
  readonly name: string;
  readonly shortId: string;
  /** By a label such as `web-1@back`, or `web-1@back/6` for IPv6. */
  readonly addresses: ReadonlyMap<string, string>;
  readonly gateways: readonly string[];
  readonly macs: Readonly<Record<string, string>>;
  /** The host's port for each port such as `80/tcp`, as `docker port` shows it. */
  readonly shownPorts: Readonly<Record<string, string | undefined>>;
}

interface Inspection {
  readonly Id: string;
  readonly Name: string;
  readonly ResolvConfPath: string;
  readonly Created: string;
  readonly State: { readonly Pid: number };
  readonly Config: { readonly Labels: Readonly<Record<string, string>> };
  readonly NetworkSettings: {
    readonly Ports: Readonly<Record<string, readonly { readonly HostPort: string }[] | null>> | null;
    readonly Networks: Readonly<
      Record<
        string,
        Readonly<Record<"IPAddress" | "GlobalIPv6Address" | "MacAddress" | "Gateway" | "IPv6Gateway", string>>
      >
    >;
  };
}

export class Deployment {
  readonly engines: readonly Engine[];
  readonly #hostsOf: (service: string) => readonly number[];
  #services: Project["services"] = {};
  #remembered: ReadonlyMap<string, string> = new Map();
  #latest: ReadonlyMap<string, string> = new Map();

  constructor(engines: readonly Engine[], hostsOf: (service: string) => readonly number[]) {
    this.engines = engines;
    this.#hostsOf = hostsOf;
  }

  write(project: Project): void {
    this.#services = project.services;
    for (const engine of this.engines) writeFileSync(this.#file(engine), JSON.stringify(project));
  }

  /** Stores the addresses of the latest list of containers. Those of stopped containers stay. */
  rememberAddresses(): void {
    this.#remembered = new Map([...this.#remembered, ...this.#latest]);
  }

  /** Tells for each address of the latest list whether it is the remembered one. */
  keptAddresses(): ReadonlyMap<string, boolean> {
    const known = [...this.#latest].filter(([label]) => this.#remembered.has(label));
    return new Map(known.map(([label, ip]) => [label, this.#remembered.get(label) === ip]));
  }

  /** Runs a command such as `stop web` on the hosts of the services that it names, or else on all. */
  async compose(command: string): Promise<void> {
    const [verb = "", ...words] = command.trim().split(/\s+/);
    const services = this.#services;
    const named = words.filter((word) => word in services);
    const options = words.filter((word) => !(word in services));
    const starts = verb === "up" || verb === "run";
    const byDefault = Object.keys(services).filter(
      (name) => !(starts || verb === "start") || !services[name]?.profiles,
    );
    const flags = starts ? ["--detach", ...(this.engines.length > 1 ? ["--no-deps"] : [])] : [];
    const commands = this.engines.map(async (engine, index) => {
      const here = (named.length > 0 ? named : byDefault).filter((name) =>
        this.#hostsOf(name).includes(index),
      );
      if (here.length === 0) return;
      await this.#run(engine, [verb, ...flags, ...options, ...here]);
    });
    await allEnded(commands);
  }

  /** Numbers the containers of a service through all hosts. */
  containers(): RunningContainer[] {
    const counts = new Map<string, number>();
    const containers = this.engines.flatMap((engine) =>
      inspectAll(engine).map(
        ({ Id, Name, ResolvConfPath, State, Config, NetworkSettings: { Networks, Ports } }) => {
          const service = Config.Labels["com.docker.compose.service"] ?? "";
          const kind = Config.Labels["com.docker.compose.oneoff"] === "True" ? `${service}-run` : service;
          counts.set(kind, (counts.get(kind) ?? 0) + 1);
          const label = `${kind}-${counts.get(kind)}`;
          const networks = Object.entries(Networks);
          const addresses = networks.flatMap(([network, { IPAddress, GlobalIPv6Address }]) => [
            [`${label}@${network}`, IPAddress] as const,
            [`${label}@${network}/6`, GlobalIPv6Address] as const,
          ]);
          return {
            label,
            service,
            engine,
            pid: State.Pid,
            resolvConf: ResolvConfPath,
            name: Name.slice(1),
            shortId: Id.slice(0, 12),
            addresses: new Map(addresses.filter(([, ip]) => ip)),
            gateways: networks
              .flatMap(([, { Gateway, IPv6Gateway }]) => [Gateway, IPv6Gateway])
              .filter(Boolean),
            macs: Object.fromEntries(networks.map(([network, { MacAddress }]) => [network, MacAddress])),
            shownPorts: Object.fromEntries(
              Object.entries(Ports ?? {}).map(([port, at]) => [port, at?.[0]?.HostPort]),
            ),
          };
        },
      ),
    );
    const lasting = containers.filter(({ label, service }) => !label.startsWith(`${service}-run-`));
    this.#latest = new Map(lasting.flatMap(({ addresses }) => [...addresses]));
    return containers;
  }

  /** Removes all containers of the engines, and the networks that no agent has created. */
  async remove(): Promise<void> {
    const removals = this.engines.map(async (engine) => {
      await engine.dockerAsync("rm", "--force", ...engine.docker("ps", "--all", "--quiet").split("\n"));
      await engine.dockerAsync("network", "prune", "--force", "--filter=label!=heddle.managed");
    });
    await Promise.all(removals);
  }

  async #run(engine: Engine, words: readonly string[]): Promise<void> {
    const { status, stderr } = await engine.host.runAsync([compose, "-f", this.#file(engine), ...words], {
      env: { DOCKER_HOST: `unix://${engine.socketPath}` },
      timeoutMs: 180_000,
    });
    if (status === 0) return;
    throw new Error(`compose ${words.join(" ")} on ${engine.host.name}: ${stderr.slice(-1000)}`);
  }

  #file({ host }: Engine): string {
    return join(host.dataDir, "..", "compose.json");
  }
}

/** Waits for all commands, and then throws the first failure. */
export async function allEnded(commands: readonly Promise<void>[]): Promise<void> {
  const failure = (await Promise.allSettled(commands)).find((each) => each.status === "rejected");
  if (failure) throw failure.reason;
}

function inspectAll(engine: Engine): Inspection[] {
  const ids = engine.docker("ps", "--quiet").split("\n").filter(Boolean);
  const all = ids.length > 0 ? (JSON.parse(engine.docker("inspect", ...ids)) as Inspection[]) : [];
  // `run` gives a container a random name.
  const key = ({ Name, Created }: Inspection) => (Name.includes("-run-") ? Created : Name);
  return all.toSorted((a, b) => key(a).localeCompare(key(b)));
}
