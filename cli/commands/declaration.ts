/** `heddle plan`, `heddle apply` and `heddle set ls | rm`. */
import { writeFileSync } from "node:fs";
import { FabricError, isErrorCode } from "../../base/errors/index.ts";
import { printableLines } from "../../base/files/index.ts";
import { nameInTenant } from "../../base/tenancy/index.ts";
import { ago, count } from "../../base/text/index.ts";
import { poolWarnings } from "../../daemon/index.ts";
import {
  type Declaration,
  type ImportedSet,
  loadDeclarations,
  type SetPlan,
  type SetRequest,
  type SetSummary,
} from "../../features/index.ts";
import { assertEffective, type ListedPolicy, plainPolicy } from "../../policy/index.ts";
import { cleanName, dnsNameWarning } from "../../registry/index.ts";
import { type ConfirmFlags, confirm } from "../confirm.ts";
import { connect } from "../connection.ts";
import { declarationText } from "../declaration/declaration-text.ts";
import { planText } from "../declaration/plan-text.ts";
import { readDeclaration } from "../declaration/read-declaration.ts";
import { invocation } from "../invocation.ts";
import type { RemoteOptions } from "../options.ts";
import { keepPrivate, print } from "../print.ts";
import { table } from "../table.ts";
import { tenantOfToken } from "../token-tenant.ts";
import { applyWarnings, endedEnforcement, policiesPath, warn } from "./policy.ts";

/** An apply may wait for another one, and then writes its members. */
const applyTimeoutMs = 600_000;

/** Adds the place in the file to an error. */
type Locate = (error: unknown) => unknown;

interface ApplyOptions extends RemoteOptions, ConfirmFlags {
  readonly adopt?: boolean;
  readonly replace?: boolean;
  readonly plan?: string;
}

interface PlanOptions extends ApplyOptions {
  readonly import?: boolean;
  readonly set?: string;
  readonly prefix?: string;
  readonly schema?: boolean;
  readonly types?: boolean;
}

export async function plan(path: string | undefined, options: PlanOptions): Promise<void> {
  if (options.import) return importFabric(path, options);
  if (options.schema || options.types) {
    const { declarationJsonSchema, declarationTypes } = await loadDeclarations();
    process.stdout.write(
      options.types ? declarationTypes() : `${JSON.stringify(declarationJsonSchema(), null, 2)}\n`,
    );
    return;
  }
  if (path === undefined) throw new FabricError("CLI_USAGE", "plan: give a file, or --import");
  const { send, locate } = await prepare(path, options);
  const found = await send("plan");
  const flags = `${options.adopt ? " --adopt" : ""}${options.replace ? " --replace" : ""}`;
  const command = `${invocation()} apply ${path}${flags} --plan ${found.id}`;
  showPlan(found, options, `\n\nTo apply exactly this plan: ${command}`, locate);
}

export async function apply(path: string, options: ApplyOptions): Promise<void> {
  if (options.plan !== undefined && !/^[0-9a-f]{12}$/.test(options.plan))
    throw new FabricError(
      "CLI_USAGE",
      "read --plan: an ID has 12 hexadecimal digits; copy it from `heddle plan`",
    );
  const { send, locate, risks } = await prepare(path, options);
  if (options.dryRun) return showPlan(await send("plan"), options, "", locate);
  const isConfirmed = options.yes || options.plan !== undefined;
  const id = isConfirmed
    ? options.plan
    : await confirmedPlan(`apply ${path}`, await send("preview"), options, locate, risks);
  const found = await send("apply", id);
  print(options, found, () => planText(found, "done"));
  for (const { kind, action, name } of found.steps)
    if (kind === "tenant" && action === "create")
      warn([
        `tenant ${name} has no token yet; create one with \`${invocation()} tenant token create --tenant ${name}\``,
      ]);
  failUnconfirmed(found);
}

export async function list(options: RemoteOptions): Promise<void> {
  const sets = await ask<readonly SetSummary[]>(options, "GET", "sets");
  const stateOf = ({ problem, restored }: SetSummary) =>
    problem ??
    `as declared${restored ? `; restored ${restored.members} ${ago(Date.now() - restored.atMs)}` : ""}`;
  const membersOf = ({ members }: SetSummary) =>
    Object.entries(members).map(([section, number]) => `${section}=${number}`);
  print(options, sets, () =>
    table(
      ["NAME", "MEMBERS", "APPLIED", "STATE"],
      sets.map((set) => [
        set.name,
        membersOf(set).join(","),
        ago(Date.now() - set.appliedAtMs),
        stateOf(set),
      ]),
    ),
  );
}

export async function remove(
  name: string,
  options: RemoteOptions & ConfirmFlags & { readonly keep?: boolean },
): Promise<void> {
  const set = (await ask<readonly SetSummary[]>(options, "GET", "sets")).find((each) => each.name === name);
  if (!set)
    throw new FabricError("SET_NOT_FOUND", `remove set "${name}": no such set; see \`heddle set ls\``);
  const request = { declaration: { set: name } };
  const action = `remove set ${name}`;
  if (options.keep) {
    const text = `This deletes set ${name}; its members stay.`;
    if (!(await confirm(options, { action, text, facts: { set: name }, needsYes: false }))) return;
    await connect({ ...options, timeoutMs: applyTimeoutMs }).send("DELETE", `/v1/heddle/sets/${name}`);
    if (set.members["keys"])
      warn([
        "keys that came from files are no longer marked as secrets; plans and imports can show their values",
      ]);
    return print(options, { removed: name }, () => `deleted set ${name}; its members stay`);
  }
  const planned = () => ask<SetPlan>(options, "POST", "plan", request);
  if (options.dryRun) return showPlan(await planned(), options);
  const id = options.yes ? undefined : await confirmedPlan(action, await planned(), options);
  const done = await ask<SetPlan>(options, "POST", "apply", { ...request, ...(id && { plan: id }) });
  print(options, done, () => `${planText(done, "done")}\ndeleted set ${name}`);
  failUnconfirmed(done);
}

function failUnconfirmed({ unconfirmed = [] }: SetPlan): void {
  warn(unconfirmed);
  if (unconfirmed.length > 0) process.exitCode = 1;
}

/**
 * Asks if the plan removes a member, creates it again, or has `risks`. Returns the plan's ID in that case, so that the apply
 * does only what the user has seen. @throws CLI_NOT_CONFIRMED, the plan's first refusal
 */
async function confirmedPlan(
  action: string,
  found: SetPlan,
  flags: ConfirmFlags,
  locate?: Locate,
  risks: readonly string[] = [],
): Promise<string | undefined> {
  const removes = found.steps.some((step) => step.action === "remove" || step.action === "replace");
  if (!removes && risks.length === 0) return undefined;
  assertNoRefusal(found, locate);
  await confirm(flags, {
    action,
    text: [planText(found, "planned"), ...risks].join("\n"),
    facts: found,
    needsYes: true,
  });
  return found.id;
}

/** Reads the file once, because it may be standard input. A `preview` is a plan without the warnings, which the apply prints. */
async function prepare(path: string, options: ApplyOptions) {
  const { declaration, files, locate } = await readDeclaration(path);
  const { adopt = false, replace } = options;
  const client = connect(options);
  const existing = await client.networks();
  const listed = declaration.policies ? await client.json<readonly ListedPolicy[]>("GET", policiesPath) : [];
  const tenant = declaration.policies && (await tenantOfToken(client));
  const policies = declaration.policies?.map((policy) => plainPolicy(policy, tenant)) ?? [];
  for (const policy of policies) assertEffective(policy);
  const declared = declaration.networks?.map((await loadDeclarations()).declaredNetwork) ?? [];
  const poolsOf = (of: typeof existing) => new Set(of.flatMap(({ pools }) => pools.map(({ cidr }) => cidr)));
  const added = [...poolsOf(declared).difference(poolsOf(existing))];
  const ended = endedEnforcement(policies, listed);
  const risks = [...(options.http === undefined ? poolWarnings(added) : []), ...(ended ? [ended] : [])];
  const send = async (step: "plan" | "preview" | "apply", id?: string) => {
    const request = {
      declaration,
      files,
      adopt,
      ...(replace && { replace }),
      ...(id !== undefined && { plan: id }),
    };
    const route = step === "apply" ? "apply" : "plan";
    const found = await ask<SetPlan>(options, "POST", route, request).catch((error: unknown) => {
      throw locate(error);
    });
    if (step === "preview") return found;
    const removed = new Set(
      found.steps.flatMap(({ kind, action, name }) => (kind === "policy" && action === "remove" ? name : [])),
    );
    const kept = listed.filter(
      ({ origin, metadata }) => origin || !removed.has(`${metadata.namespace}/${metadata.name}`),
    );
    const networks = [
      ...declared,
      ...existing.filter(({ name }) => !declared.some((each) => each.name === name)),
    ];
    const nameless = declaration.services?.flatMap(({ name }) => dnsNameWarning(cleanName(name)) ?? []);
    warn([...new Set(nameless), ...applyWarnings(policies, kept, networks)]);
    if (step === "plan")
      for (const risk of risks)
        process.stderr.write(`${printableLines(risk)}
`);
    return found;
  };
  return { send, locate, risks };
}

/** Prints the whole plan. @throws its first refusal */
function showPlan(found: SetPlan, options: RemoteOptions, advice = "", locate?: Locate): void {
  const refusal = found.steps.find((step) => step.refusal)?.refusal;
  print(
    options,
    found,
    () => planText(found, "planned") + (refusal || found.steps.length === 0 ? "" : advice),
  );
  assertNoRefusal(found, locate);
}

function assertNoRefusal({ steps }: SetPlan, locate: Locate = (error) => error): void {
  const refusal = steps.find((step) => step.refusal)?.refusal;
  if (refusal)
    throw locate(
      new FabricError(isErrorCode(refusal.code) ? refusal.code : "API_RESPONSE", refusal.message, refusal),
    );
}

async function importFabric(path: string | undefined, options: PlanOptions): Promise<void> {
  const tenant = await tenantOfToken(connect(options));
  const { set = tenant === undefined ? "fabric" : nameInTenant(tenant, "fabric"), prefix = "" } = options;
  const route = `declaration/${encodeURIComponent(set)}?prefix=${encodeURIComponent(prefix)}`;
  const { declaration, leftOut } = await ask<ImportedSet>(options, "GET", route);
  const text = declarationText(declaration, path ?? (options.json ? ".json" : ""));
  // Keys may hold secrets that no set has marked.
  if (path === undefined || path === "-") {
    keepPrivate();
    process.stdout.write(text);
  } else {
    writeFileSync(path, text, { flag: "wx", mode: 0o600 });
    print(
      options,
      { written: path },
      () => `wrote ${path}; review it, then run: ${invocation()} apply ${path} --adopt`,
    );
  }
  const { namedFiles } = await loadDeclarations();
  const files = new Set(namedFiles(declaration as Declaration).map((file) => file.path));
  if (files.size > 0) warn([`the declaration names files that you must provide: ${[...files].join(", ")}`]);
  const { keys = {} } = declaration as Declaration;
  const { length } = Object.values(keys).filter((value) => typeof value !== "object" || "base64" in value);
  if (length > 0)
    warn([
      `imported the values of ${count(length, "key")} in clear text; replace any secret with secretFile`,
    ]);
  if (leftOut > 0)
    warn([`left out ${count(leftOut, "entry")}: temporary, of another set, or not declarable`]);
}

function ask<T>(options: RemoteOptions, method: string, route: string, body?: SetRequest): Promise<T> {
  const client = connect({ ...options, ...(route === "apply" && { timeoutMs: applyTimeoutMs }) });
  return client.json<T>(method, `/v1/heddle/${route}`, body);
}
