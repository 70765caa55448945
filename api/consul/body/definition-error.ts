/** Errors that name the file and the line of a definition. */
import { FabricError } from "../../../base/errors/index.ts";

/** Adds file and line to an error about a definition. */
export function locatedError(
  error: unknown,
  { path, line }: { readonly path: string; readonly line: number },
): unknown {
  if (!(error instanceof FabricError) || error.details["path"] === path) return error;
  const why = error.summary.replace(/^Request decode failed: (?:json: )?/, "");
  return definitionError(path, line, why, error, error.fix);
}

export function definitionError(
  path: string,
  line: number,
  why: string,
  cause?: unknown,
  fix?: string,
): FabricError {
  return new FabricError("FILES_READ_FAILED", `read ${path}, line ${line}: ${why}`, {
    fix,
    cause,
    details: { path, line },
  });
}
