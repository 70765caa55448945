/**
 * The differential test of Compose files. Plain Docker is the specification: each file runs on one plain engine, and on
 * Heddle across two hosts, and both must give the same observations. A difference is accepted only if the case expects it,
 * the manual lists it, and `heddle status` names its container and its cure. The comparison is repeated after each step.
 *
 * The three engines start once, and the cases run one after the other. The plain engine has a laboratory of its own, with
 * its own name server outside, so both deployments can wait for their timeouts at the same time.
 */
import { randomUUID } from "node:crypto";
import { symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout } from "node:timers/promises";
import type { ComponentStatus } from "../../api/index.ts";
import { allApplied } from "../lab/barrier.ts";
import type { CacheEntry } from "../lab/cache.ts";
import { createNetwork, DockerFabric } from "../lab/docker-fabric.ts";
import { Engine } from "../lab/engine.ts";
import { Lab } from "../lab/lab.ts";
import { askApi, componentsOf } from "../lab/local-api.ts";
import { OutsideNames, outsideDns, outsideServer } from "../lab/outside-names.ts";
import {
  acrossHosts,
  type FabricNetwork,
  fabricNetworks,
  hostsOf,
  withExternalNetworks,
} from "./across-hosts.ts";
import { type ComposeCase, mapValues } from "./compose-case.ts";
import { allEnded, Deployment } from "./deployment.ts";
import { judge, type Observed } from "./judge.ts";
import { edited, stepsOf } from "./life.ts";
import { observe } from "./observations.ts";
import { buildStandIn, standInImage } from "./stand-in.ts";
import { plainSocket } from "./traefik.ts";

export interface Outcome {
  readonly observationCount: number;
  /** Empty if the case passes. */
  readonly complaints: readonly string[];
  /** The rows about Docker, and those that are not ok, of both hosts after the first step. */
  readonly status: readonly string[];
}

/** Time for both deployments to settle after a step. A case that fails takes that long. */
const settleMs = 20_000;
/** On a busy machine, the first comparison alone may take that time. */
const roundsMin = 3;
const roundPauseMs = 500;

/** The engines take nothing from the machine's resolv.conf. musl waits out its timeout after a SERVFAIL. */
const engineFlags = (dns: string) => [`--dns=${dns}`, "--dns-search=.", "--dns-opt=timeout:3"];

const outsideRecords = [
  `address=/example.test/${outsideServer(3)[0]}`,
  "txt-record=s3.example.test,outside",
  "mx-host=s3.example.test",
  // The names of cases/compose-outside-names.yaml.
  ...["site-db.corp.example.org", "site-web", "tasks.example.org", "tasks.app"].map(
    (name) => `host-record=${name},${outsideServer(4)[0]}`,
  ),
  ...["tasks.lan", "web.site", "nas.corp.example.org"].map((name) => `host-record=${name},192.168.0.4`),
  "txt-record=lan,outside",
  "ptr-record=11.2.77.10.in-addr.arpa,h2.corp.example.org",
];

/**
 * The creator of the networks: Compose with Heddle's drivers, `heddle network create --docker`, or `heddle tenant add --docker`.
 * The commands get no other option, so their cases have one network without settings.
 */
export type Creator = "compose" | "network" | "tenant";

export interface ComparisonOptions {
  /** The Docker of all hosts, instead of Debian's. */
  readonly release?: CacheEntry;
  readonly creator?: Creator;
}

export class Comparison {
  readonly #plainLab = new Lab();
  readonly #fabric: DockerFabric;
  readonly #plain: Engine;
  readonly #engines: readonly Engine[];
  readonly #outside = new Map<Lab, OutsideNames>();
  readonly #creator: Creator;
  #networkCount = 0;

  constructor({ release, creator = "compose" }: ComparisonOptions = {}) {
    this.#creator = creator;
    this.#fabric = new DockerFabric(2, engineFlags("169.254.1.1"), release);
    this.#plain = new Engine(this.#plainLab.addHost("plain", 1), {
      flags: engineFlags(outsideDns),
      release,
    });
    this.#engines = this.#fabric.hosts.map((host) => this.#fabric.engine(host));
  }

  async start(): Promise<void> {
    const { lab, fabric } = this.#fabric;
    for (const each of [this.#plainLab, lab])
      this.#outside.set(each, await OutsideNames.start(each, outsideRecords));
    await fabric.startServer(...(this.#creator === "tenant" ? this.#turnOnAcls() : []));
    const agents = this.#engines.map(({ host, socketPath, pluginDir }) => {
      const docker = ["--docker", socketPath, "--docker-plugin-dir", pluginDir, "--docker-tags", "traefik"];
      return fabric.startAgent(host, ...docker, "--upstream", outsideDns);
    });
    await Promise.all(agents);
    const engines = [this.#plain, ...this.#engines];
    await Promise.all(engines.map((engine) => engine.start()));
    const image = buildStandIn(lab.directory);
    for (const engine of engines) engine.docker("import", image, standInImage);
    symlinkSync(this.#plain.socketPath, plainSocket);
    await this.#fabric.connected();
  }

  /** @param onStep learns the new complaints of each step */
  async compare(
    written: ComposeCase,
    onStep?: (step: string, complaints: readonly string[]) => void,
  ): Promise<Outcome> {
    const first = this.#creator === "compose" ? written : withExternalNetworks(written);
    const { deployments, write } = await this.#prepare(first);
    /** The step after which each complaint arose. */
    const complaints = new Map<string, string>();
    const occurred = new Set<object>();
    let given = first;
    let observationCount = 0;
    let status: readonly string[] | undefined;
    try {
      for (const step of stepsOf(first)) {
        for (const command of step.split(";").map((each) => each.trim())) {
          const next = edited(given, command);
          given = next ?? given;
          if (next) write(next);
          else await allEnded(deployments.map((each) => each.compose(command)));
        }
        const round = await this.#settled(given, deployments, (text) => !complaints.has(text));
        observationCount += round.observationCount;
        for (const complaint of round.complaints) complaints.set(complaint, step);
        for (const each of round.occurred) occurred.add(each);
        for (const each of deployments) each.rememberAddresses();
        onStep?.(step, round.complaints);
        status ??= this.#status()
          .filter(({ name, state }) => state !== "ok" || name.startsWith("docker"))
          .map(({ name, state, summary }) => `${name}: ${state}: ${summary}`);
      }
    } finally {
      await Promise.all(deployments.map((each) => each.remove()));
    }
    const gone = first.differences
      .filter((each) => !occurred.has(each))
      .map(({ id, container }) => `the difference ${id} of ${container} no longer occurs`);
    onStep?.("the end", gone);
    return {
      observationCount,
      complaints: [...complaints.entries().map(([text, step]) => `after ${step}: ${text}`), ...gone],
      status: status ?? [],
    };
  }

  async dispose(): Promise<void> {
    await this.#plain.stop();
    await this.#plainLab.dispose();
    await this.#fabric.dispose();
  }

  /** Tenants need ACLs that deny by default. Returns the options of the server. */
  #turnOnAcls(): readonly string[] {
    const token = randomUUID();
    const file = join(this.#fabric.lab.directory, "initial-token");
    writeFileSync(file, token, { mode: 0o600 });
    for (const host of this.#fabric.hosts) host.token = token;
    return ["--acl", "deny", "--acl-initial-token-file", file];
  }

  /** The agents create the Docker networks, so the file needs no change. */
  #createByCommand({ project }: ComposeCase): Record<string, FabricNetwork> {
    const command = this.#creator === "tenant" ? ["tenant", "add"] : ["network", "create"];
    for (const { name } of Object.values(project.networks)) {
      this.#fabric.fabric.ask(this.#fabric.host(0), ...command, name, "--docker");
      this.#plain.docker("network", "create", name);
    }
    return {};
  }

  /** Creates Heddle's networks, and the Docker networks that must exist before `up`. */
  async #createForCompose(given: ComposeCase): Promise<Record<string, FabricNetwork>> {
    const { project } = given;
    const inFabric = fabricNetworks(given, () => ++this.#networkCount);
    for (const body of Object.values(inFabric)) askApi(this.#fabric.host(0), "networks", { body });
    await allApplied(this.#fabric.host(0));
    for (const [key, { name, external }] of Object.entries(project.networks)) {
      if (!external) continue;
      const option = `--ipam-opt=heddle.network=${inFabric[key]?.name}`;
      this.#plain.docker("network", "create", name);
      for (const engine of this.#engines)
        engine.docker(...(inFabric[key] ? [...createNetwork, option] : ["network", "create"]), name);
    }
    return inFabric;
  }

  /** Returns the plain deployment and Heddle's, and the writer of their files. */
  async #prepare(given: ComposeCase) {
    const inFabric =
      this.#creator === "compose" ? await this.#createForCompose(given) : this.#createByCommand(given);
    const plain = new Deployment([this.#plain], () => [0]);
    const heddle = new Deployment(this.#engines, (name) => hostsOf(given, name));
    const write = ({ project }: ComposeCase) => {
      const services = mapValues(project.services, (service, name) =>
        hostsOf(given, name).length > 1 ? { ...service, scale: 2 * (service.scale ?? 1) } : service,
      );
      plain.write({ ...project, services });
      heddle.write(acrossHosts(project, inFabric));
    };
    write(given);
    return { deployments: [plain, heddle] as const, write };
  }

  /** Repeats the comparison until it has no new complaint, because names and routes follow a start with a delay. */
  async #settled(
    given: ComposeCase,
    [plain, heddle]: readonly [Deployment, Deployment],
    isNew: (complaint: string) => boolean,
  ) {
    const endMs = performance.now() + settleMs;
    for (let rounds = 1; ; rounds++) {
      const [expected, found] = await Promise.all([
        this.#observe(given, plain, this.#plainLab),
        this.#observe(given, heddle, this.#fabric.lab),
      ]);
      const round = judge(given, expected, found, this.#status());
      const complaints = round.complaints.filter(isNew);
      if (complaints.length === 0 || (rounds >= roundsMin && performance.now() > endMs))
        return { ...round, complaints };
      await setTimeout(roundPauseMs);
    }
  }

  async #observe(given: ComposeCase, deployment: Deployment, lab: Lab): Promise<Observed> {
    const outside = this.#outside.get(lab);
    const before = outside?.asked.length;
    const seen = await observe(given, deployment, {
      outsider: lab.router,
      program: join(this.#fabric.lab.directory, "stand-in/musl"),
    });
    // Addresses and IDs differ between the deployments, and a question for a wildcard contains no container's name.
    const sent = outside?.asked
      .slice(before)
      .filter((name) => !/\.arpa$|^\*|-run-|^[\da-f]{12}\b/.test(name));
    return { seen, sentOutside: new Set(sent), kept: deployment.keptAddresses() };
  }

  #status(): ComponentStatus[] {
    return this.#fabric.hosts.flatMap((host) => componentsOf(host));
  }
}
