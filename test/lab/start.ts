/** Starts servers and agents on the hosts of any laboratory, with the host's folders and the host's name as the node's. */
import { type Background, ready } from "./command.ts";
import { heddleCommand } from "./heddle.ts";
import type { Host } from "./host.ts";

const grpcPort = 8502;

interface ProcessSpec {
  /** The `heddle` of another release. Default: that of this checkout. */
  readonly program?: string | undefined;
  /** A command that runs the program, such as `unshare`. */
  readonly prefix?: readonly string[];
  /** They come last, so they replace the values of earlier options. */
  readonly options?: readonly string[];
}

export interface ServerSpec extends ProcessSpec {
  /** `up` also has an agent. Default: `server`. */
  readonly role?: "server" | "up";
  /** Default: port 8502 of the host's address. */
  readonly grpc?: string;
}

export interface AgentSpec extends ProcessSpec {
  /** A host stands for port 8502 of its address. */
  readonly servers: readonly (Host | string)[];
  /** An agent that has joined before needs none. */
  readonly token?: string;
}

/** Returns the options with which an agent or a further server joins. */
export function joinLine(servers: AgentSpec["servers"], token?: string): string[] {
  const addresses = servers.map((server) => (typeof server === "string" ? server : grpcOf(server)));
  return ["--server", ...addresses, ...(token === undefined ? [] : ["--join-token", token])];
}

/** Does not wait. */
export function launchServer(host: Host, spec: ServerSpec = {}): Background {
  return launch(host, [spec.role ?? "server", "--grpc", spec.grpc ?? grpcOf(host)], spec);
}

/** Does not wait. */
export function launchAgent(host: Host, spec: AgentSpec): Background {
  return launch(host, ["agent", "--node", host.name, ...joinLine(spec.servers, spec.token)], spec);
}

/** Resolves when the server answers. */
export function startServer(host: Host, spec: ServerSpec = {}): Promise<Background> {
  return whenReady(launchServer(host, spec));
}

/** Resolves when the agent's plugins, DNS and HTTP answer, which can be before it has joined. */
export function startAgent(host: Host, spec: AgentSpec): Promise<Background> {
  return whenReady(launchAgent(host, spec));
}

function launch(
  host: Host,
  role: readonly string[],
  { program, prefix = [], options = [] }: ProcessSpec,
): Background {
  const args = [...role, "--data-dir", host.dataDir, "--run-dir", host.runDir, "--json", ...options];
  return host.start([...prefix, ...(program === undefined ? heddleCommand(...args) : [program, ...args])]);
}

async function whenReady(process: Background): Promise<Background> {
  await ready(process);
  return process;
}

function grpcOf({ address }: Host): string {
  return `${address}:${grpcPort}`;
}
