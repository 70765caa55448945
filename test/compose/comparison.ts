/**
 * The differential test of Compose files. Plain Docker is the specification: each file runs on one plain engine, and on
 * Heddle across two hosts, and both must give the same observations. A difference is accepted only if the case expects it,
 * the guide's table lists it, and `heddle status` names its container and its cure.
 *
 * The three engines start once, and the cases run one after the other.
 */
import { symlinkSync } from "node:fs";
import { join } from "node:path";
import type { ComponentStatus } from "../../api/index.ts";
import { allApplied } from "../lab/barrier.ts";
import { createNetwork, DockerFabric } from "../lab/docker-fabric.ts";
import { Engine } from "../lab/engine.ts";
import { askApi, componentsOf } from "../lab/local-api.ts";
import { OutsideNames, outsideDns, outsideServer } from "../lab/outside-names.ts";
import { acrossHosts, fabricNetworks, hostsOf } from "./across-hosts.ts";
import { type ComposeCase, mapValues } from "./compose-case.ts";
import { Deployment } from "./deployment.ts";
import { listedDifferences, mappedHostname, namesCure } from "./listed-differences.ts";
import { type Observations, observe } from "./observations.ts";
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

/** The engines take nothing from the machine's resolv.conf. musl waits out its timeout after a SERVFAIL. */
const engineFlags = (dns: string) => [`--dns=${dns}`, "--dns-search=.", "--dns-opt=timeout:3"];

export class Comparison {
  readonly #fabric = new DockerFabric(2, engineFlags("169.254.1.1"));
  readonly #plain = new Engine(this.#fabric.lab.addHost("plain", 1), { flags: engineFlags(outsideDns) });
  readonly #engines = this.#fabric.hosts.map((host) => this.#fabric.engine(host));
  #outside: OutsideNames | undefined;
  #networkCount = 0;

  async start(): Promise<void> {
    const { lab, fabric } = this.#fabric;
    this.#outside = await OutsideNames.start(lab, [
      `address=/example.test/${outsideServer(3)[0]}`,
      "txt-record=s3.example.test,outside",
      "mx-host=s3.example.test",
    ]);
    await fabric.startServer();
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

  async compare(given: ComposeCase): Promise<Outcome> {
    const deployments = await this.#prepare(given);
    const complaints: string[] = [];
    const occurred = new Set<object>();
    let observationCount = 0;
    let status: readonly string[] | undefined;
    try {
      for (const step of ["up", ...given.steps]) {
        for (const command of step.split(";"))
          await Promise.all(deployments.map((each) => each.compose(command)));
        const round = await this.#settled(given, deployments);
        observationCount += round.observationCount;
        complaints.push(...round.complaints.map((complaint) => `after ${step}: ${complaint}`));
        for (const each of round.occurred) occurred.add(each);
        status ??= this.#status()
          .filter(({ name, state }) => state !== "ok" || name.startsWith("docker"))
          .map(({ name, state, summary }) => `${name}: ${state}: ${summary}`);
      }
    } finally {
      await Promise.all(deployments.map((each) => each.remove()));
    }
    const gone = given.differences.filter((each) => !occurred.has(each));
    complaints.push(
      ...gone.map(({ id, container }) => `the difference ${id} of ${container} no longer occurs`),
    );
    return { observationCount, complaints, status: status ?? [] };
  }

  async dispose(): Promise<void> {
    await this.#plain.stop();
    await this.#fabric.dispose();
  }

  /** Creates the networks that must exist before `up`. Returns the plain deployment, and Heddle's. */
  async #prepare(given: ComposeCase): Promise<readonly [Deployment, Deployment]> {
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
    const services = mapValues(project.services, (service, name) =>
      hostsOf(given, name).length > 1 ? { ...service, scale: 2 * (service.scale ?? 1) } : service,
    );
    return [
      new Deployment({ ...project, services }, [this.#plain], () => [0]),
      new Deployment(acrossHosts(project, inFabric), this.#engines, (name) => hostsOf(given, name)),
    ];
  }

  /** Repeats the comparison until it has no complaint, because names and routes follow a start with a delay. */
  async #settled(given: ComposeCase, [plain, heddle]: readonly [Deployment, Deployment]) {
    const endMs = performance.now() + settleMs;
    for (let rounds = 1; ; rounds++) {
      const expected = await this.#observe(given, plain);
      const found = await this.#observe(given, heddle);
      const round = judge(given, expected, found, this.#status());
      if (round.complaints.length === 0 || (rounds >= roundsMin && performance.now() > endMs)) return round;
    }
  }

  async #observe(given: ComposeCase, deployment: Deployment): Promise<Observed> {
    const { router, directory } = this.#fabric.lab;
    const before = this.#outside?.asked.length;
    const seen = await observe(given, deployment, {
      outsider: router,
      program: join(directory, "stand-in/musl"),
    });
    // Addresses and IDs differ between the deployments.
    const sent = this.#outside?.asked
      .slice(before)
      .filter((name) => !/\.arpa$|-run-|^[\da-f]{12}\b/.test(name));
    return { seen, sentOutside: new Set(sent) };
  }

  #status(): ComponentStatus[] {
    return this.#fabric.hosts.flatMap((host) => componentsOf(host));
  }
}

interface Observed {
  readonly seen: Observations;
  /** The names that reached the name server outside. */
  readonly sentOutside: ReadonlySet<string>;
}

function judge(given: ComposeCase, plain: Observed, heddle: Observed, status: readonly ComponentStatus[]) {
  const sentences = [...new Set([...plain.seen.keys(), ...heddle.seen.keys()])].toSorted();
  const answer = ({ seen }: Observed, sentence: string) => seen.get(sentence) ?? "absent";
  const cures = listedDifferences();
  const isMappingNamed = namesCure(status, "", cures.get(mappedHostname) ?? mappedHostname);
  const unmapped = (text: string) => (isMappingNamed ? text.replaceAll("::ffff:", "") : text);
  const differences = [
    ...sentences
      .filter((each) => answer(plain, each) !== unmapped(answer(heddle, each)))
      // In an internal network, Heddle denies some names for which Docker has only a failure.
      .filter((each) => answer(plain, each) !== "failure" || answer(heddle, each) !== "nothing")
      .map((each) => `${each}: ${answer(plain, each)} on Docker, but ${answer(heddle, each)} on Heddle`),
    ...[...heddle.sentOutside]
      .filter((name) => !plain.sentOutside.has(name))
      .map((name) => `only Heddle sends ${name} outside`),
  ];
  const covers = ({ observations }: { observations: string }, text: string) =>
    new RegExp(observations).test(text);
  const occurred = given.differences.filter((each) => differences.some((text) => covers(each, text)));
  const complaints = [
    ...differences.filter((text) => !occurred.some((each) => covers(each, text))),
    ...occurred.flatMap(({ id, container }) => {
      const cure = cures.get(id);
      if (cure === undefined) return `the guide does not list the difference ${id}`;
      return namesCure(status, container, cure) ? [] : `no status names ${container} with the cure of ${id}`;
    }),
    // Two proxies that have not started yet would be equal.
    ...(plain.seen.has("Traefik") ? ["Traefik does not answer on plain Docker"] : []),
  ];
  return { observationCount: sentences.length, complaints, occurred };
}
