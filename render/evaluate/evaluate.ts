/** Runs a module's function once and classifies its result. Never throws. */
import { isAbsolute, normalize } from "node:path";
import { fileURLToPath } from "node:url";
import { type ErrorCode, FabricError } from "../../base/errors/index.ts";
import type { Render } from "../author.ts";
import type { Query } from "../fabric/query.ts";
import { renderLimits } from "../limits.ts";
import { readFabric } from "./read-fabric.ts";
import type { FabricData, LastInstances } from "./reads.ts";

/** Plain data, so that it can cross threads. */
export interface Outcome {
  /** The module's queries; undefined if it could not start. */
  readonly queries: readonly Query[] | undefined;
  readonly result: Result;
  /** For the log; absent while data is loading. */
  readonly warnings?: readonly string[];
}

export type Result =
  | { readonly kind: "waiting"; readonly missing: readonly string[]; readonly isLoading: boolean }
  | ({ readonly kind: "failed" } & Failure)
  | {
      readonly kind: "rendered";
      readonly files: Files;
      readonly kept: readonly string[];
      readonly unreachable: readonly string[];
      readonly last: LastInstances;
    };

export interface Failure {
  readonly message: string;
  /** File and line, if known. */
  readonly at?: string;
  /** Code of an error of Heddle's own, such as a text that cannot be quoted. */
  readonly code?: ErrorCode;
}

/** Texts by path. The path of a single text is "". */
export type Files = Readonly<Record<string, string>>;

/** `files`: paths of the module and its imports, in which errors are located. */
export async function evaluate(
  render: Render,
  data: FabricData,
  files: Iterable<string> = [],
): Promise<Outcome> {
  const { fabric, reads } = readFabric(data);
  let result: Result;
  try {
    const rendered: unknown = await render(fabric);
    const fault = faultOf(rendered);
    result = fault
      ? { kind: "failed", message: fault }
      : {
          kind: "rendered",
          files: typeof rendered === "string" ? { "": rendered } : (rendered as Files),
          kept: [...reads.kept],
          unreachable: [...reads.unreachable],
          last: reads.last,
        };
  } catch (error) {
    result = { kind: "failed", ...describeError(error, files) };
  }
  // Values were made up for missing data, so neither a result nor an error counts.
  if (reads.missing.size > 0)
    result = { kind: "waiting", missing: [...reads.missing], isLoading: reads.isLoading };
  const warnings = [...reads.warnings].slice(0, renderLimits.renderWarningsMax);
  return { queries: reads.queries, result, ...(!reads.isLoading && { warnings }) };
}

/** Returns a sentence if a module may not return this. */
function faultOf(rendered: unknown): string | undefined {
  if (typeof rendered === "string") return sizeFault([rendered]);
  if (typeof rendered !== "object" || rendered === null || Array.isArray(rendered))
    return `it returned ${nameOf(rendered)}; return a text, or an object with a text for each path`;
  const entries = Object.entries(rendered);
  if (entries.length === 0) return "it returned an object without files; return a text for each path";
  for (const [path, text] of entries) {
    if (!isAbsolute(path) || normalize(path) !== path || path.endsWith("/") || path.includes("\0"))
      return `it returned the path ${JSON.stringify(path)}; use absolute paths, such as /etc/haproxy/haproxy.cfg`;
    if (typeof text !== "string") return `it returned ${nameOf(text)} for ${path}; return a text`;
  }
  return sizeFault(Object.values(rendered) as string[]);
}

function sizeFault(texts: readonly string[]): string | undefined {
  const bytes = texts.reduce((sum, text) => sum + Buffer.byteLength(text), 0);
  const { renderedBytesMax: max } = renderLimits;
  return bytes > max ? `it returned ${bytes} bytes; the maximum is ${max}` : undefined;
}

function nameOf(value: unknown): string {
  if (value === null) return "null";
  return Array.isArray(value) ? "an array" : value === undefined ? "undefined" : `a ${typeof value}`;
}

/** Finds the first of the author's lines in a stack trace, or in the head that Node puts before a syntax error. */
export function describeError(error: unknown, files: Iterable<string>): Failure {
  if (!(error instanceof Error)) return { message: `it threw ${JSON.stringify(error) ?? nameOf(error)}` };
  const { name, message, stack = "" } = error;
  const own = new Set(files);
  const places = [...stack.matchAll(/(file:\/\/\S+?):(\d+)/g)].map(
    ([, url = "", line]) => [fileURLToPath(url), line] as const,
  );
  const place = places.find(([path]) => own.has(path));
  const at = place && { at: place.join(":") };
  if (error instanceof FabricError) return { message, code: error.code, ...at };
  return { message: name === "Error" ? message : `${name}: ${message}`, ...at };
}
