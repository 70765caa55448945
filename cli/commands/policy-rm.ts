/** `heddle policy rm`: by name, or by the files that `apply` took. All policies of one command go in one change. */
import { statSync } from "node:fs";
import type { ApiClient } from "../../api/index.ts";
import { FabricError } from "../../base/errors/index.ts";
import { printable } from "../../base/files/index.ts";
import { count, shellWord } from "../../base/text/index.ts";
import { defaultPolicyNetwork, type ListedPolicy, loadPolicyReader } from "../../policy/index.ts";
import { type ConfirmFlags, confirm, listing } from "../confirm.ts";
import { connect } from "../connection.ts";
import type { RemoteOptions } from "../options.ts";
import { print } from "../print.ts";
import { fileOrInput } from "../standard-input.ts";
import { tenantOfToken } from "../token-tenant.ts";
import { nameOf, policiesPath, warn } from "./policy.ts";

interface RemoveOptions extends RemoteOptions, ConfirmFlags {
  readonly network?: string;
}

export async function remove(operands: readonly string[], options: RemoveOptions): Promise<void> {
  const client = connect(options);
  const given = [...new Set(operands)];
  const cluster = given.find((each) => each.endsWith(":*"));
  const listed = await client.json<readonly ListedPolicy[]>("GET", policiesPath);
  const existing = new Set(listed.map(nameOf));
  const mayRemove = (policies: readonly string[]) =>
    confirm(options, {
      action: `remove the policies ${given.join(" ")}`,
      text: listing(`This deletes ${count(policies.length, "policy", "policies")}:`, policies),
      facts: { policies },
      needsYes: cluster !== undefined && policies.length > 0,
    });
  if (cluster !== undefined) {
    if (given.length > 1)
      throw new FabricError("CLI_USAGE", `remove policies: ${cluster} must stand alone; use two commands`);
    if (!(await mayRemove([...existing].filter((name) => name.startsWith(cluster.slice(0, -1)))))) return;
    await removeOne(client, cluster);
    return print(
      options,
      { removed: cluster },
      () => `deleted the policies of cluster ${cluster.slice(0, -2)}`,
    );
  }
  const network = options.network ?? (await tenantOfToken(client));
  const qualified = (name: string) =>
    name.includes("/") ? name : `${network ?? defaultPolicyNetwork}/${name}`;
  // A name meant a policy before this command took files, so it still does.
  const paths = given.filter((each) => isPath(each) || (isFile(each) && !existing.has(qualified(each))));
  const names = given.filter((each) => !paths.includes(each));
  warn(
    names
      .filter(isFile)
      .map(
        (name) => `${name} is taken as the name of a policy; for the file, write ${shellWord(`./${name}`)}`,
      ),
  );
  const [only] = names;
  if (only !== undefined && given.length === 1 && !/\.(ya?ml|json)$/.test(only)) {
    if (!(await mayRemove([qualified(only)].filter((name) => existing.has(name))))) return;
    await removeOne(client, qualified(only));
    return print(options, { removed: qualified(only) }, () => `deleted policy ${qualified(only)}`);
  }
  const unknown = names.find((name) => !existing.has(qualified(name)));
  if (unknown !== undefined)
    throw new FabricError(
      "POLICY_NOT_FOUND",
      `remove policies: ${JSON.stringify(unknown)} is neither a file nor a policy; \`heddle policy ls\` lists the policies`,
    );
  const wanted = [...new Set([...names.map(qualified), ...(await namesInFiles(paths, network))])];
  const removed = wanted.filter((name) => existing.has(name));
  if (!(await mayRemove(removed))) return;
  await removeTogether(client, removed);
  const absent = wanted.filter((name) => !existing.has(name));
  warn(absent.flatMap((name) => hintFor(name, existing)));
  const result =
    only !== undefined && given.length === 1 ? { removed: qualified(only) } : { removed, absent };
  print(options, result, () =>
    wanted
      .map((name) =>
        printable(existing.has(name) ? `deleted policy ${name}` : `policy ${name} does not exist`),
      )
      .join("\n"),
  );
}

/** A file without namespaces may have been applied with another `--network`. */
function hintFor(absent: string, existing: ReadonlySet<string>): string[] {
  const suffix = absent.slice(absent.indexOf("/"));
  const [other] = [...existing].filter((name) => name.endsWith(suffix));
  return other === undefined
    ? []
    : [`${other} stays; if you applied the file with --network, repeat that option`];
}

/** No name of a policy looks like this. */
function isPath(operand: string): boolean {
  return /^(-$|\.{0,2}\/)|\/.*\//.test(operand);
}

function isFile(path: string): boolean {
  try {
    return !statSync(path).isDirectory();
  } catch {
    return false;
  }
}

/** @throws FILES_READ_FAILED, POLICY_INVALID */
async function namesInFiles(paths: readonly string[], network: string | undefined): Promise<string[]> {
  if (paths.length === 0) return [];
  const files = await Promise.all(paths.map((path) => fileOrInput("the policies from", path)));
  const { policies, skipped } = (await loadPolicyReader()).readPolicies(files, network);
  warn(skipped);
  return policies.map(nameOf);
}

async function removeOne(client: ApiClient, name: string): Promise<void> {
  await client.send("DELETE", `${policiesPath}/${name.split("/").map(encodeURIComponent).join("/")}`);
}

/** One request per policy would be no substitute: a policy that closes could outlast the one that allows. */
async function removeTogether(client: ApiClient, names: readonly string[]): Promise<void> {
  const [first] = names;
  if (first === undefined) return;
  if (names.length === 1) return removeOne(client, first);
  await client.send("POST", "/v1/heddle/policy-removals", JSON.stringify({ policies: names }));
}
