/** `heddle up` with ACLs that deny, and its clients. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { run } from "../../lab/command.ts";
import { ask } from "../scale/clients.ts";
import { daemonCommand, heddle, withDirectory, withProcess } from "../scale/daemon.ts";

export const rootToken = "3f0a6c1e-8d52-4b7a-9c14-52e7a1d0b6f3";

export interface Up {
  readonly pid: number;
  readonly directory: string;
  /** Runs a command of `heddle` with all rights, and returns its output. */
  readonly command: (...args: readonly string[]) => string;
}

export function withUp(use: (up: Up) => Promise<void>, more: readonly string[] = []): Promise<void> {
  return withDirectory((directory) => {
    const file = join(directory, "token");
    writeFileSync(file, rootToken);
    const options = ["--no-docker", "--node", "up", "--acl", "deny", "--acl-initial-token-file", file];
    const command = (...args: readonly string[]) =>
      run(["env", `HEDDLE_TOKEN=${rootToken}`, `HEDDLE_RUN_DIR=${join(directory, "run")}`, heddle, ...args]);
    return withProcess(daemonCommand(["up", ...options, ...more], directory), (pid) =>
      use({ pid, directory, command }),
    );
  });
}

/** Returns a function that sends a request such as `GET kv/a` with the token, and returns the text of the answer. */
export function clientWith(token: string) {
  return async (line: string, body?: unknown): Promise<string> => {
    const [method = "", path = ""] = line.split(" ");
    return (await ask(method, `/v1/${path}${path.includes("?") ? "&" : "?"}token=${token}`, body)).text;
  };
}

export const root = clientWith(rootToken);

/** Returns a text field of a JSON answer. */
export function fieldOf(answer: string, name: string): string {
  const [, value] = new RegExp(`"${name}": ?"([^"]*)"`).exec(answer) ?? [];
  if (value === undefined) throw new Error(`no ${name} in ${answer}`);
  return value;
}

/** Creates a policy, and a token that has it. */
export async function addToken(Name: string, Rules: string) {
  const policy = fieldOf(await root("PUT acl/policy", { Name, Rules }), "ID");
  const token = await root("PUT acl/token", { Policies: [{ Name }] });
  return { policy, accessor: fieldOf(token, "AccessorID"), client: clientWith(fieldOf(token, "SecretID")) };
}

/** Creates a tenant whose pool is `10.100.N.0/24`, and returns its client. */
export async function addTenant(name: string, pool: number, quotas: object = {}) {
  const network = { pools: [{ cidr: `10.100.${pool}.0/24` }] };
  return clientWith(fieldOf(await root("POST heddle/tenants", { name, network, quotas }), "secret"));
}
