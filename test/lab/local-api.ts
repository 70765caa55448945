/**
 * Requests to the API socket of a host, for polls and for the set-up of a lab. A request by curl costs a twentieth of the
 * CPU time of a `heddle` command. A test that examines the output or the exit status of a command runs that command.
 *
 * The socket and the token are those that a command would choose (cli/connection.ts).
 */
import { existsSync } from "node:fs";
import { join } from "node:path";
import type { ComponentStatus, ProcessStatus } from "../../api/index.ts";
import type { Host } from "./host.ts";

export interface ApiRequest {
  /** The process to ask if the host runs both. Default: the agent. */
  readonly prefer?: "agent" | "server";
  /** Sent as JSON, with the method POST. */
  readonly body?: object;
  readonly timeoutMs?: number;
}

/** As for commands. */
const timeoutDefaultMs = 30_000;
/** Not imported from `daemon`, which every test file would then have to load. */
const sockets = { agent: ["api.sock", "server.sock"], server: ["server.sock", "api.sock"] } as const;

/** Returns the curl command for a path below `/v1/heddle/`. It prints the body of a refusal too, and then fails. */
export function apiCommand(host: Host, path: string, request: ApiRequest = {}): string[] {
  const { prefer = "agent", body, timeoutMs = timeoutDefaultMs } = request;
  const [first, second] = sockets[prefer];
  const exists = (name: string) => existsSync(join(host.runDir, name));
  const socket = join(host.runDir, !exists(first) && exists(second) ? second : first);
  const token = host.token ?? process.env["HEDDLE_TOKEN"];
  return [
    "curl",
    "-sS",
    "--fail-with-body",
    "--max-time",
    `${timeoutMs / 1000}`,
    "--unix-socket",
    socket,
    ...(token ? ["-H", `X-Consul-Token: ${token}`] : []),
    ...(body ? ["--data-binary", JSON.stringify(body)] : []),
    `http://localhost/v1/heddle/${path}`,
  ];
}

/** Returns the JSON response of a path below `/v1/heddle/`. @throws if the process does not answer, or refuses */
export function askApi<Reply>(host: Host, path: string, request: ApiRequest = {}): Reply {
  return JSON.parse(host.run(apiCommand(host, path, request))) as Reply;
}

/** Returns the rows of `heddle status`, whatever their states. */
export function componentsOf(host: Host, request: ApiRequest = {}): readonly ComponentStatus[] {
  return askApi<ProcessStatus>(host, "status", request).components;
}

/** Returns a row of `heddle status`. @throws if any component has failed, for which the command exits with 1 */
export function componentOf(host: Host, name: string): ComponentStatus | undefined {
  const components = componentsOf(host);
  const failed = components.filter(({ state }) => state === "failed");
  if (failed.length > 0) throw new Error(`components of ${host.name} have failed: ${JSON.stringify(failed)}`);
  return components.find((each) => each.name === name);
}
