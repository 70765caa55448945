/**
 * Reads a declaration and the files that it names. A module runs here, on the operator's machine; servers get only data.
 * Every error names the file and the line.
 */
import { dirname, resolve } from "node:path";
import * as yaml from "yaml";
import type * as z from "zod";
import { FabricError, isFabricError } from "../../base/errors/index.ts";
import { checkBounded, parseYaml, readBytes } from "../../base/files/index.ts";
import { type Declaration, loadDeclarations, type SetRequest, setLimits } from "../../features/index.ts";
import { loadMistakeFinder } from "../../policy/index.ts";
import { importModule } from "../../render/index.ts";
import { fileOrInput } from "../standard-input.ts";
import { checkContent, isBulk, isFreeText } from "./check-content.ts";

type Place = readonly (string | number)[];

export interface DeclarationFile {
  readonly declaration: Declaration;
  readonly files: NonNullable<SetRequest["files"]>;
  /** Adds the file and the line to an error about an entry; returns any other error unchanged. */
  locate(error: unknown): unknown;
}

interface Parsed {
  readonly value: unknown;
  lineOf(place: Place): number | undefined;
}

export function isModule(path: string): boolean {
  return /\.m?[jt]s$/.test(path);
}

/** @throws SET_INVALID, SET_LIMIT, FILES_READ_FAILED */
export async function readDeclaration(path: string): Promise<DeclarationFile> {
  const { name, text } = await fileOrInput("the declaration", path);
  const { declarationShape, namedFiles, splitAdvice, keyAdvice, kibibytes } = await loadDeclarations();
  const { explainIssue, hiddenCause } = await loadMistakeFinder();
  const split = `move entries ${splitAdvice}`;
  const { value, lineOf } = isModule(path) ? await runModule(path, text) : await parseText(name, text, split);
  const tooLarge = (place: Place, ownBytes: number) => {
    const { setBytesMax, setEntriesBytesMax } = setLimits;
    const isKey = place[0] === "keys";
    const most = isBulk(place)
      ? `${kibibytes(setBytesMax)} that a set holds`
      : `${kibibytes(setEntriesBytesMax)} that a set holds apart from keys and ipBlock entries`;
    const why =
      isKey && ownBytes > setEntriesBytesMax
        ? `this key alone has more than the ${kibibytes(setEntriesBytesMax)} that an entry may take; ${keyAdvice}`
        : `the entries up to here have more than the ${most}; ${split}`;
    const line = lineOf(place);
    return new FabricError("SET_LIMIT", `read ${where(name, line)}: ${why}`, {
      details: { path: name, line },
    });
  };
  const content = checkContent(value, {
    tooLarge,
    invalid: (place, why) => invalid(name, lineOf(place), why),
  });
  const { data: declaration, issues } = checkBounded(declarationShape, content);
  if (!declaration) {
    // A misspelt field also makes the right one missing.
    const causes = issues.flatMap(causesOf);
    const issue = causes.find(({ code }) => code === "unrecognized_keys") ?? causes[0];
    const [place, why] = issue ? explainIssue(issue, "a declaration") : [[], ""];
    const line = lineOf(place);
    // An indentation of special spaces becomes part of a field's name.
    const hidden = /^[^\S ]/.test(String(place.at(-1))) ? hiddenCause(text, line ?? 1) : undefined;
    if (hidden) throw invalid(name, ...hidden);
    const isPassword = place[0] === "bgpPeers" && place[2] === "password";
    throw invalid(name, line, isPassword ? why.replace(/;.*/, "; name a file as passwordFile") : why);
  }
  const at = (error: FabricError, place: Place) => {
    const line = lineOf(place);
    const details = { ...error.details, path: name, line };
    return new FabricError(error.code, `${where(name, line)}: ${error.message}`, { details });
  };
  const files = new Map<string, string>();
  let bytes = 0;
  for (const file of namedFiles(declaration)) {
    let read: Buffer;
    try {
      read = readBytes("", resolve(dirname(path), file.path));
    } catch (error) {
      throw isFabricError(error) ? at(error, file.at) : error;
    }
    files.set(file.path, read.toString("base64"));
    bytes += read.length;
    if (bytes > setLimits.setBytesMax || read.length > setLimits.setEntriesBytesMax)
      throw tooLarge(file.at, read.length);
  }
  const locate = (error: unknown) =>
    isFabricError(error) && Array.isArray(error.details["at"]) ? at(error, error.details["at"]) : error;
  return { declaration, files: Object.fromEntries(files), locate };
}

/** If only one alternative of a union has the value's type, returns the issues of that one. */
function causesOf(issue: z.core.$ZodIssue): readonly z.core.$ZodIssue[] {
  if (issue.code !== "invalid_union") return [issue];
  const [meant, other] = issue.errors.filter((issues) =>
    issues.every(({ code, path }) => path.length > 0 || code === "unrecognized_keys"),
  );
  return meant && !other ? meant.map((each) => ({ ...each, path: [...issue.path, ...each.path] })) : [issue];
}

/** YAML includes JSON. */
async function parseText(name: string, text: string, splitAdvice: string): Promise<Parsed> {
  const { hiddenCause } = await loadMistakeFinder();
  const fail = (line: number, why: string) => invalid(name, ...(hiddenCause(text, line) ?? [line, why]));
  const [document, second] = parseYaml(yaml, text, { fail, splitAdvice })
    .filter(
      ({ tree: { contents } }) => contents !== null && !(yaml.isScalar(contents) && contents.value === null),
    )
    .take(2);
  if (second)
    throw fail(second.lineAt(second.tree.range[0]), "a second document starts; give each set its own file");
  if (!document) return { value: {}, lineOf: () => 1 };
  return { value: document.value((place) => (isFreeText(place) ? "text" : "data")), lineOf: document.lineOf };
}

async function runModule(path: string, text: string): Promise<Parsed> {
  hideExperimentalWarnings();
  const outcome = await importModule(resolve(path), new Map());
  if (!("exported" in outcome)) {
    const [, file = path, line] = /^(.*):(\d+)$/.exec(outcome.at ?? "") ?? [];
    throw invalid(file, line === undefined ? undefined : Number(line), outcome.message);
  }
  if (typeof outcome.exported !== "object")
    throw invalid(path, undefined, "its default export is no object; add `export default { set: … }`");
  const value = outcome.exported;
  return { value, lineOf: (place) => lineInModule(text, value, place) };
}

/** The search for a syntax error uses an experimental function of Node, which is of no concern to the operator. */
function hideExperimentalWarnings(): void {
  const listeners = process.listeners("warning");
  process.removeAllListeners("warning").on("warning", (warning) => {
    if (warning.name !== "ExperimentalWarning") for (const listener of listeners) listener(warning);
  });
}

/**
 * A computed value has no line. Follows the place through the text instead: to each field, and to the name of each entry of
 * a list. Stops at the first that the text does not contain.
 */
function lineInModule(text: string, root: unknown, place: Place): number | undefined {
  let offset = -1;
  let value = root;
  for (const part of place) {
    value = Object(value)[part];
    const { name, metadata } = Object(value);
    const word = typeof part === "string" ? part : (name ?? metadata?.name ?? value);
    if (typeof word !== "string") continue;
    const escaped = word.replace(/\W/g, "\\$&");
    const pattern = new RegExp(`["'\`]${escaped}["'\`]|\\b${escaped}:`, "g");
    pattern.lastIndex = offset + 1;
    const found = pattern.exec(text);
    if (!found) break;
    offset = found.index;
  }
  return offset < 0 ? undefined : text.slice(0, offset).split("\n").length;
}

function where(name: string, line: number | undefined): string {
  return line === undefined ? name : `${name}, line ${line}`;
}

function invalid(path: string, line: number | undefined, why: string): FabricError {
  return new FabricError("SET_INVALID", `read ${where(path, line)}: ${why}`, { details: { path, line } });
}
