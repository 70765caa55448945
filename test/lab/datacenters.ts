/** Datacenters in clouds with NAT between them. Each runs `heddle up` on its edge host; all use the same IPv4 pool. */
import { join } from "node:path";
import { ApiClient } from "../../api/index.ts";
import { apiSockets } from "../../daemon/index.ts";
import { type Cloud, type Clouds, openPorts } from "./clouds.ts";
import { type Background, ready } from "./command.ts";
import type { Host } from "./host.ts";
import { joinLine } from "./start.ts";

export class Datacenter {
  readonly name: string;
  readonly cloud: Cloud;
  readonly edge: Host;
  /** The API of the edge host. */
  readonly api: ApiClient;
  #process: Background | undefined;

  static async three(clouds: Clouds): Promise<readonly [Datacenter, Datacenter, Datacenter]> {
    const add = (name: string, cloud: string) => new Datacenter(name, clouds.add(cloud));
    const all = [add("dc1", "a"), add("dc2", "b"), add("dc3", "c")] as const;
    await Promise.all(all.map((each) => each.restart()));
    return all;
  }

  private constructor(name: string, cloud: Cloud) {
    this.name = name;
    this.cloud = cloud;
    this.edge = cloud.edge;
    this.api = new ApiClient({ kind: "unix", path: join(cloud.edge.runDir, apiSockets.agent) });
  }

  /** Kills the process if it runs, and starts it. */
  async restart(): Promise<void> {
    await this.#process?.killHard();
    this.#process = await this.#start(
      this.edge,
      "up",
      "--grpc",
      this.#grpc,
      "--default-pool",
      "10.72.0.0/16",
    );
  }

  /** Starts an agent on a host without open ports. */
  async addAgent(): Promise<Host> {
    const host = this.cloud.addHost();
    const { token } = await this.api.createToken({});
    await this.#start(host, "agent", ...joinLine([this.#grpc], token));
    return host;
  }

  heddle(...args: readonly string[]): string {
    return this.edge.run(this.edge.heddle(...args));
  }

  /** Returns the output of `heddle link add`. */
  link(to: Datacenter): string {
    const { token } = JSON.parse(to.heddle("token", "create", "--datacenter", this.name, "--json"));
    return this.heddle(
      "link",
      "add",
      to.name,
      "--server",
      `${to.cloud.publicAddress}:${openPorts.tcp}`,
      "--token",
      token,
    );
  }

  async register(Name: string, Address: string, fields: object = {}): Promise<void> {
    await this.api.send(
      "PUT",
      "/v1/agent/service/register",
      JSON.stringify({ Name, Address, Port: 80, ...fields }),
    );
  }

  async deregister(id: string): Promise<void> {
    await this.api.send("PUT", `/v1/agent/service/deregister/${id}`);
  }

  get #grpc(): string {
    return `${this.edge.address}:${openPorts.tcp}`;
  }

  async #start(host: Host, ...args: readonly string[]): Promise<Background> {
    const options = ["--node", host.name, "--datacenter", this.name, "--data-dir", host.dataDir, "--json"];
    const process = host.start(host.heddle(...args, ...options));
    await ready(process);
    return process;
  }
}

export interface DigAnswer {
  readonly status: string;
  /** Data of the answer's records, sorted. */
  readonly data: readonly string[];
  /** The time in the notice of a stale answer. */
  readonly asOfMs: number | undefined;
}

export async function dig(host: Host, name: string, type = "A"): Promise<DigAnswer> {
  const { stdout } = await host.runAsync([
    "dig",
    "@127.0.0.1",
    "-p",
    "8600",
    "+noall",
    "+comments",
    "+answer",
    name,
    type,
  ]);
  const asOf = /as of ([\w:.-]+)/.exec(stdout)?.[1];
  return {
    status: /status: (\w+)/.exec(stdout)?.[1] ?? "no reply",
    data: (stdout.match(/(?<=\sIN\s+[A-Z]+\s+)\S.*/g) ?? []).toSorted(),
    asOfMs: asOf === undefined ? undefined : Date.parse(asOf),
  };
}
