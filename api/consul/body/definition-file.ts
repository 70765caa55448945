/**
 * Reads definition files in the form of Consul's: HCL or JSON with `service`, `services`, `check` and `checks`. Each
 * definition is read by itself, so a mistake in one does not affect the others. Every error names file and line.
 *
 * `token` of a definition is accepted and not needed: the agent registers with its own certificate.
 */

import { FabricError } from "../../../base/errors/index.ts";
import { type HclBody, type HclValue, isHclBody, parseHcl } from "../../../base/files/index.ts";
import {
  type AgentLimits,
  type CheckDefinition,
  defaultAgentLimits,
  type ServiceDefinition,
} from "../../../registry/index.ts";
import { BodyFields } from "../../http/body-fields.ts";
import { resetNamespaces } from "../namespaces.ts";
import { definitionError, locatedError } from "./definition-error.ts";
import { isAgentSetting } from "./definition-file-settings.ts";
import { asksForSidecar } from "./mesh-body.ts";
import { readCheck, readService, serviceWarnings } from "./service-body.ts";

export interface DefinitionPlace {
  readonly path: string;
  readonly line: number;
  /** The definition as the body of `/v1/agent/service/register` or `/v1/agent/check/register`. */
  readonly body: Readonly<Record<string, unknown>>;
  /** One sentence per part that will not work, although the definition is used. */
  readonly warnings: readonly string[];
}

/** Numbers of services and checks that may still be defined. */
export type DefinitionRoom = Pick<AgentLimits, "servicesMax" | "checksMax">;

export type FileDefinition = DefinitionPlace &
  (
    | { readonly kind: "service"; readonly service: ServiceDefinition; readonly hasSidecar: boolean }
    | {
        readonly kind: "check";
        readonly check: CheckDefinition;
        /** "" for a check of the node. */
        readonly serviceId: string;
      }
  );

export interface DefinitionFile {
  readonly definitions: readonly FileDefinition[];
  readonly errors: readonly FabricError[];
  /** Names of the settings of a Consul agent in the file, which have no effect. */
  readonly settings: readonly string[];
  /** The room that is left for further files. */
  readonly room: DefinitionRoom;
}

interface ReadingAgent {
  readonly consulNamespace: string | undefined;
}

/** Nesting in a definition file. */
export const definitionDepthMax = 32;

/** Fields that are a list, of which HCL repeats the blocks. */
const lists = new Set(["checks", "ports"]);
/** Fields that are one block. Converters from HCL to JSON write them as a list with one item. */
const blocks = new Set([
  "check",
  "meta",
  "header",
  "weights",
  "taggedaddresses",
  "locality",
  "connect",
  "proxy",
]);

/**
 * Returns FILES_READ_FAILED for each definition that cannot be used. A file with more services or checks than `room` yields
 * only that error, and is not read further.
 * @param agent absent in a command, which leaves namespaces to the agent that receives the bodies
 */
export function readDefinitions(
  path: string,
  text: string,
  room: DefinitionRoom = defaultAgentLimits,
  agent?: ReadingAgent,
): DefinitionFile {
  const definitions: FileDefinition[] = [];
  const errors: FabricError[] = [];
  const settings = new Set<string>();
  const fail = (line: number, why: string) => definitionError(path, line, why);
  const counts = { servicesMax: 0, checksMax: 0 };
  const count = (limit: keyof DefinitionRoom, more: number, line: number) => {
    counts[limit] += more;
    if (counts[limit] > room[limit])
      throw fail(
        line,
        `the node would exceed ${limit}; raise limits.${limit.replace("Max", "")}, or move definitions to other nodes`,
      );
  };
  try {
    const { entries } = parseHcl(text, { depthMax: definitionDepthMax, fail });
    const bare = entries.find(({ name }) => plainName(name) === "name");
    if (bare) throw fail(bare.line, 'a definition must be wrapped in its kind; write {"service": {…}}');
    const unknown = entries.find(({ name }) => !isAgentSetting(name) && !kindOf(name));
    for (const { name, line, value } of entries) {
      const kind = kindOf(name);
      if (isAgentSetting(name)) settings.add(name);
      if (!kind || value === null) continue;
      for (const item of Array.isArray(value) ? (value as readonly HclValue[]) : [value]) {
        const at = isHclBody(item) ? item.line : line;
        count(`${kind}sMax`, 1, at);
        const read = attempt(() => {
          if (!isHclBody(item)) throw fail(line, `${name} must be { … }`);
          return readDefinition(path, kind, item, fail, agent);
        });
        if (read instanceof FabricError) errors.push(read);
        else definitions.push(read);
        if ("service" in read) count("checksMax", read.service.checks?.length ?? 0, at);
      }
    }
    if (unknown) {
      const why = `unknown key ${JSON.stringify(unknown.name)}; a definition file has service, services, check and checks`;
      errors.push(fail(unknown.line, why));
    }
  } catch (error) {
    if (!(error instanceof FabricError)) throw error;
    return { definitions: [], errors: [error], settings: [], room };
  }
  const left = {
    servicesMax: room.servicesMax - counts.servicesMax,
    checksMax: room.checksMax - counts.checksMax,
  };
  return { definitions, errors, settings: [...settings], room: left };
}

function attempt<T>(action: () => T): T | FabricError {
  try {
    return action();
  } catch (error) {
    if (error instanceof FabricError) return error;
    throw error;
  }
}

type Fail = (line: number, why: string) => FabricError;

function kindOf(name: string): FileDefinition["kind"] | undefined {
  const kind = /^(service|check)s?$/.exec(plainName(name))?.[1];
  return kind === "service" || kind === "check" ? kind : undefined;
}

function readDefinition(
  path: string,
  kind: FileDefinition["kind"],
  content: HclBody,
  fail: Fail,
  agent: ReadingAgent | undefined,
): FileDefinition {
  const body = apiBodyOf(objectOf(content, fail));
  const place = { path, line: content.line, body };
  const fields = BodyFields.of(body, "");
  try {
    if (agent) resetNamespaces(body, agent.consulNamespace);
    if (kind === "service")
      return {
        ...place,
        kind,
        service: readService(fields),
        hasSidecar: asksForSidecar(fields),
        warnings: serviceWarnings(fields),
      };
    const serviceId = fields.text("serviceid") ?? "";
    return { ...place, kind, serviceId, check: readCheck(fields), warnings: [] };
  } catch (error) {
    const field = error instanceof FabricError ? error.details["field"] : undefined;
    const line = typeof field === "string" ? lineOf(content, field) : content.line;
    throw locatedError(error, { path, line });
  }
}

/** Returns the line of a field, or of its definition if several fields have that name. */
function lineOf(content: HclBody, field: string): number {
  const name = plainName(field.split(".").at(-1) ?? "");
  const lines: number[] = [];
  const search = (value: HclValue) => {
    if (Array.isArray(value)) for (const item of value as readonly HclValue[]) search(item);
    if (!isHclBody(value)) return;
    for (const entry of value.entries) {
      if (plainName(entry.name) === name) lines.push(entry.line);
      search(entry.value);
    }
  };
  search(content);
  return lines.length === 1 ? (lines[0] ?? content.line) : content.line;
}

/** Gives the fields of a service or check the shapes of the API. Keys inside of them, such as those of `meta`, are the user's. */
function apiBodyOf(definition: object): Record<string, unknown> {
  const body = new Map<string, unknown>();
  for (const [name, value] of Object.entries(definition)) {
    const field = plainName(name);
    if (field === "token") continue;
    const isCheck = field === "check" || field === "checks";
    const items = [value].flat().map((item) => (isCheck && isObject(item) ? apiBodyOf(item) : item));
    const list = field === "check" && items.length > 1 ? "checks" : field;
    if (lists.has(list)) body.set(list, appended(body.get(list), items));
    else body.set(name, blocks.has(field) && items.length < 2 ? (items[0] ?? null) : value);
  }
  return Object.fromEntries(body);
}

/** Extends the list in place, because a copy per block would take quadratic time. */
function appended(before: unknown, items: readonly unknown[]): unknown[] {
  const list: unknown[] = Array.isArray(before) ? before : before === undefined ? [] : [before];
  for (const item of items) list.push(item);
  return list;
}

function isObject(value: unknown): value is object {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}

function objectOf({ entries }: HclBody, fail: Fail): Record<string, unknown> {
  const found = new Map<string, unknown>();
  for (const { name, line, value } of entries) {
    const isBlock = isHclBody(value);
    const json = jsonOf(value, fail);
    const before = found.get(name);
    if (found.has(name) && !(isBlock && typeof before === "object"))
      throw fail(line, `${name} is set twice; remove one of them`);
    found.set(name, before === undefined ? json : appended(before, [json]));
  }
  return Object.fromEntries(found);
}

function jsonOf(value: HclValue, fail: Fail): unknown {
  if (Array.isArray(value)) return (value as readonly HclValue[]).map((item) => jsonOf(item, fail));
  return isHclBody(value) ? objectOf(value, fail) : value;
}

function plainName(name: string): string {
  return name.toLowerCase().replaceAll("_", "");
}
