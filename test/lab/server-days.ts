/**
 * A fabric of replicated servers under load, and the checks of its promises. Two nodes write keys and attach containers
 * all the time. Their network has tiny blocks, so that nearly every second container needs a claim in the store. One
 * container pings another across the two nodes, and one node looks up a service of the other, which holds a lock. Clients
 * on both nodes contend for keys and locks, and their histories are judged at the end.
 */

import { join } from "node:path";
import { setTimeout } from "node:timers/promises";
import { expect } from "vitest";
import { ApiClient, type FabricStatus, type ServerList } from "../../api/index.ts";
import { Keys, Tally } from "../chaos/lab/keys.ts";
import { Locks } from "../chaos/lab/locks.ts";
import { keyVerdicts, lockVerdict } from "../chaos/lab/verdicts.ts";
import { seeded } from "../fuzz/mutate.ts";
import { seed } from "../seed.ts";
import { CniRuntime } from "./cni-runtime.ts";
import { type Background, type Finished, ready, waitFor } from "./command.ts";
import { GrownFabric, hasRecordedVoters } from "./grown-fabric.ts";
import { heddleCommand } from "./heddle.ts";
import type { Host } from "./host.ts";
import { Lab } from "./lab.ts";
import { PingStream } from "./ping-stream.ts";
import { launchAgent } from "./start.ts";

const containersMax = 200;
const settleMs = 90_000;
/** The promise is 5 s. The machine that runs the test may be busy. */
const pauseMaxMs = 20_000;
/** Pauses of the load. Three servers and their etcd process each request, so a faster load would slow the days down. */
const paceMs = 400;
const attachPauseMs = 5000;
/** The pause while a test waits for the load. */
const hurriedMs = 100;
const web = { Name: "web", Address: "192.0.2.7" };
const lookupStream = join(import.meta.dirname, "lookup-stream.ts");

export class ServerDays implements AsyncDisposable {
  readonly lab = new Lab();
  readonly fabric = new GrownFabric("up", "0.0.0.0");
  readonly nodes = ["n1", "n2"].map((name) => this.lab.addHost(name, 1));
  /** The hosts that should be members now. */
  servers: Host[] = [];
  /** Keys whose writes were acknowledged, in their order. */
  readonly written: string[] = [];
  readonly addresses: string[] = [];
  /** The time without writes after each loss of one server. */
  readonly pausesMs: number[] = [];
  readonly #agentLogs: (() => string)[] = [];
  readonly #agents = new Map<Host, Background>();
  #histories: Histories | undefined;
  #session = "";
  #hosts = 0;
  #isOver = false;
  #isHurried = false;
  #pings: PingStream | undefined;
  #lookups: Background | undefined;
  #load: Promise<unknown> | undefined;

  newHost(): Host {
    const host = this.lab.addHost(`s${++this.#hosts}`, 1);
    this.fabric.newMachineId(host);
    return host;
  }

  /** Starts one server, the nodes and the load. */
  async start(): Promise<Host> {
    const first = this.newHost();
    this.servers = [first];
    await this.fabric.start(first);
    await this.run(first, "heddle network create tiny --pool 10.60.0.0/16 --block-prefix 30");
    const { token } = await this.fabric.api(first).createToken({ uses: 2 });
    const runtimes = await Promise.all(this.nodes.map((node) => this.#startNode(node, first, token)));
    await this.#startTraffic(runtimes);
    await this.hold();
    this.#load = Promise.all([...this.nodes.map((node) => this.#write(node)), this.#attach(runtimes)]);
    return first;
  }

  /** Takes the lock that `whole` expects, and begins new histories of keys and locks. */
  async hold(): Promise<void> {
    const agent = agentOf(this.nodes[1] as Host);
    ({ ID: this.#session } = await agent.json<{ ID: string }>("PUT", "/v1/session/create", {}));
    // Earlier histories have used the same keys.
    for (const prefix of ["held", "register", "lock"]) await agent.send("DELETE", `/v1/kv/${prefix}?recurse`);
    expect(await agent.json("PUT", `/v1/kv/held?acquire=${this.#session}`)).toBe(true);
    this.#histories = new Histories(this.nodes);
  }

  /** Ends the histories, which must be linearizable. A forced recovery may lose writes, so no history spans one. */
  async judge(): Promise<void> {
    expect(await this.#histories?.violations()).toEqual([]);
    this.#histories = undefined;
  }

  /** Restarts the nodes with the address of this server, which `repair` then brings back. Their lookups pause meanwhile. */
  async redirectNodes(server: Host, repair: () => Promise<unknown>): Promise<void> {
    await this.#expectAnswers();
    await this.#lookups?.killHard();
    for (const node of this.nodes) await this.#agents.get(node)?.stop();
    await Promise.all([...this.nodes.map((node) => this.#startAgent(node, server)), repair()]);
    await this.#startLookups();
  }

  /** Runs a command line as the operator would paste it. */
  attempt(host: Host, line: string): Promise<Finished> {
    const env = { HEDDLE_RUN_DIR: host.runDir, HEDDLE_DATA_DIR: host.dataDir };
    return host.runAsync([...this.fabric.machine(host), ...heddleCommand(...line.split(" ").slice(1))], {
      env,
      timeoutMs: settleMs,
    });
  }

  async run(host: Host, line: string): Promise<string> {
    const { status, stdout, stderr } = await this.attempt(host, line);
    expect(status, `${host.name}: ${line}\n${stdout}${stderr}`).toBe(0);
    return stdout;
  }

  /** Waits until `heddle status --fabric` on the host advises a command that begins so, and returns that command. */
  advice(host: Host, start: string): Promise<string> {
    const find = async () => commandIn((await this.#problems(host)).join("\n"), start);
    return waitFor(`the advice ${start}`, find, settleMs);
  }

  list(host: Host): Promise<ServerList> {
    return this.fabric.api(host).json<ServerList>("GET", "/v1/heddle/servers");
  }

  /** Waits until all servers agree that they are the healthy voters, Consul's routes say the same, and the load works. */
  async whole(): Promise<void> {
    const names = this.servers.map(({ name }) => name).toSorted();
    const lossesSurvived = Math.floor((names.length - 1) / 2);
    const servers = names.map((name) => {
      const address = this.servers.find((host) => host.name === name)?.address;
      return { name, role: "voter", state: "present", address: `${address}:8502`, etcd: { address } };
    });
    const Servers = names.map((Name) => ({ Name, Voter: true, Healthy: true }));
    const check = async () => {
      for (const host of this.servers) {
        const list = await this.list(host);
        expect(list, JSON.stringify(list)).toMatchObject({
          hasQuorum: true,
          lossesSurvived,
          servers,
          problems: [],
        });
        const { components } = await this.fabric.api(host).status();
        expect(hasRecordedVoters(components, names.length), `the record of ${host.name}`).toBe(true);
        const get = (path: string) => this.fabric.api(host).json("GET", `/v1/${path}`);
        const leader = list.servers.find(({ isLeader }) => isLeader);
        expect(await get("status/leader")).toBe(`${leader?.etcd?.address}:8300`);
        expect(await get("status/peers")).toHaveLength(names.length);
        const health = { Healthy: true, FailureTolerance: lossesSurvived, Servers };
        expect(await get("operator/autopilot/health")).toMatchObject(health);
        expect(await this.#problems(host)).toEqual([]);
      }
      return true;
    };
    await waitFor("a whole fabric", check, settleMs);
    await this.progress();
    const acknowledged = [...this.written];
    const stored = new Set(await this.fabric.api(this.servers[0] as Host).kvKeys("load/"));
    expect(acknowledged.filter((key) => !stored.has(key))).toEqual([]);
    expect(this.addresses.filter((each, at) => this.addresses.indexOf(each) !== at)).toEqual([]);
    const held = await this.fabric.api(this.servers[0] as Host).json("GET", "/v1/kv/held");
    expect(held).toMatchObject([{ Session: this.#session }]);
    await this.#pings?.flows();
    expect(this.#pings?.lost).toBe(0);
    await this.#expectAnswers();
  }

  /** Takes a server away by `fault`, and resolves when both nodes have made a write that began afterwards. */
  async lose(fault: () => Promise<void> | void): Promise<void> {
    const startMs = performance.now();
    await fault();
    const write = (node: Host) =>
      waitFor(`a write of ${node.name}`, () => agentOf(node).kvPut("after-a-loss", "1"), pauseMaxMs);
    await Promise.all(this.nodes.map(write));
    this.pausesMs.push(Math.round(performance.now() - startMs));
  }

  /** Waits for further writes through both nodes, and for further containers. */
  async progress(containers = 2): Promise<void> {
    const keys = this.written.length;
    const addresses = this.addresses.length;
    const hasWritten = ({ name }: Host) => this.written.slice(keys).some((key) => key.includes(name));
    const isDone = () => this.nodes.every(hasWritten) && this.addresses.length >= addresses + containers;
    this.#isHurried = true;
    await waitFor("writes and new containers", () => isDone() || undefined, settleMs);
    this.#isHurried = false;
  }

  logs(): string {
    return [this.fabric.logs(), ...this.#agentLogs.map((log) => log())].join("\n");
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#isOver = true;
    this.#histories?.end();
    await this.fabric.dispose();
    await this.#load;
    await this.lab.dispose();
  }

  async #expectAnswers(): Promise<void> {
    const results = () => this.#lookups?.stdout ?? "";
    const { length } = results();
    await waitFor("a further lookup", () => results().length > length);
    const faults = results().replaceAll(/\.{2,}|^\.$/g, "");
    // A report of CI may show only the failure, so it carries the log of the service's node.
    expect(faults, this.#agentLogs.map((log) => log().split("\n").slice(-12).join("\n")).join("\n")).toBe("");
  }

  async #problems(host: Host): Promise<readonly string[]> {
    const { problems } = await this.fabric.api(host).json<FabricStatus>("GET", "/v1/heddle/status/fabric");
    return problems.map(({ summary, fix }) => `${summary}; ${fix}`);
  }

  async #startAgent(node: Host, server: Host, ...more: readonly string[]): Promise<void> {
    const agent = launchAgent(node, { servers: [server], options: ["--no-docker", ...more] });
    this.#agents.set(node, agent);
    this.#agentLogs.push(() => `── ${node.name}\n${agent.stderr}`);
    await ready(agent, settleMs);
  }

  async #startNode(node: Host, server: Host, token: string): Promise<CniRuntime> {
    await this.#startAgent(node, server, "--join-token", token);
    await this.run(
      node,
      `heddle cni install --network tiny --bin-dir ${node.binDir} --conf-dir ${node.confDir}`,
    );
    return new CniRuntime({ binDirs: [node.binDir], conf: node.confDir, enter: node.enter });
  }

  async #startTraffic(runtimes: readonly CniRuntime[]): Promise<void> {
    const [from, to] = this.nodes as [Host, Host];
    const client = from.addContainer("client");
    const results = await Promise.all(
      [client, to.addContainer("target")].map(async ({ attachment }, at) => runtimes[at]?.add(attachment)),
    );
    this.addresses.push(...results.flatMap((result) => result?.ips ?? []).map(({ address }) => address));
    await agentOf(to).send("PUT", "/v1/agent/service/register", JSON.stringify(web));
    await this.#startLookups();
    this.#pings = new PingStream("the client", client, this.addresses.at(-1)?.split("/")[0] ?? "");
    await this.#pings.flows();
  }

  async #startLookups(): Promise<void> {
    const from = this.nodes[0] as Host;
    const lookUp = () => from.run(["dig", "+short", "@127.0.0.1", "-p", "8600", "web.service.consul"]);
    await waitFor("the service", () => lookUp().includes(web.Address));
    this.#lookups = from.start([process.execPath, lookupStream, "web.service.consul", web.Address]);
  }

  async #write(node: Host): Promise<void> {
    const agent = agentOf(node);
    for (let round = 0; !this.#isOver; round++) {
      const key = `load/${node.name}/${round}`;
      if (await agent.kvPut(key, "1").catch(() => false)) this.written.push(key);
      await this.#pause(paceMs);
    }
  }

  /** The containers stay, so no address may come twice. */
  async #attach(runtimes: readonly CniRuntime[]): Promise<void> {
    for (let round = 0; !this.#isOver && this.addresses.length < containersMax; round++) {
      const { attachment } = (this.nodes[round % 2] as Host).addContainer(`c${round}`);
      const result = await runtimes[round % 2]?.add(attachment).catch(() => undefined);
      this.addresses.push(...(result?.ips ?? []).map(({ address }) => address));
      // The second half is kept for `progress`, however long the days take.
      await this.#pause(this.addresses.length > containersMax / 2 ? Infinity : attachPauseMs);
    }
  }

  /** Ends early when `progress` begins to wait. */
  async #pause(ms: number): Promise<void> {
    const endMs = performance.now() + ms;
    do await setTimeout(hurriedMs);
    while (!this.#isHurried && !this.#isOver && performance.now() < endMs);
  }
}

/** One client of keys and one of locks per node. */
class Histories {
  readonly #keys = new Keys(new Tally(), 2);
  readonly #locks = new Locks(new Tally(), 1);
  readonly #nodes: readonly Host[];
  readonly #clients: Promise<unknown>;

  constructor(nodes: readonly Host[]) {
    this.#nodes = nodes;
    const agents = nodes.map(pacedAgentOf);
    const clients = agents.flatMap((agent, at) => [
      this.#keys.client(agent, seeded(seed + at)),
      this.#locks.client(agent, seeded(seed + at + 10)),
    ]);
    this.#clients = Promise.all(clients);
  }

  end(): void {
    this.#keys.end();
    this.#locks.end();
  }

  async violations(): Promise<readonly string[]> {
    this.end();
    await this.#clients;
    const verdicts = [
      ...(await keyVerdicts(this.#keys, agentOf(this.#nodes[0] as Host))),
      lockVerdict(this.#locks),
    ];
    expect(this.#locks.holds.length).toBeGreaterThan(0);
    return verdicts.flatMap(({ against }) => against);
  }
}

/** The clients of the histories would otherwise take most of two cores. */
function pacedAgentOf(node: Host): ApiClient {
  const agent = agentOf(node);
  const exchange = agent.exchange.bind(agent);
  agent.exchange = (...request) => setTimeout(paceMs).then(() => exchange(...request));
  return agent;
}

function agentOf(node: Host): ApiClient {
  return new ApiClient({ kind: "unix", path: join(node.runDir, "api.sock") });
}

/** Returns the first command in backticks that begins so. @throws if there is none */
export function commandIn(text: string, start: string): string {
  const found = text.split("`").find((part, at) => at % 2 === 1 && part.startsWith(start));
  if (found === undefined) throw new Error(`no \`${start}\` in: ${text}`);
  return found;
}
