/**
 * Resources that instances provide and clients need, as hierarchical paths: `/cluster/1`, `/slice/42`, `/gem`. An
 * instance lists them in its metadata under `heddle-provides`, separated by spaces, so that any Consul client can set
 * them. A need is met by an equal path or one below it: `/cluster/1/rack/7` meets the need `/cluster/1`, but not
 * `/cluster/10`.
 */
import { FabricError } from "../../base/errors/index.ts";

export const providesMeta = "heddle-provides";
/** Paths that an instance provides. */
export const resourcePathsMax = 32;
/** Segments per path. */
export const resourceDepthMax = 16;
/** Path. */
export const resourcePathBytesMax = 255;

const segment = /^[^/\s]+$/;

export function isResourcePath(path: string): boolean {
  if (!path.startsWith("/") || Buffer.byteLength(path) > resourcePathBytesMax) return false;
  const segments = path.slice(1).split("/");
  return segments.length <= resourceDepthMax && segments.every((each) => segment.test(each));
}

/** Returns the paths without duplicates. @throws REGISTRY_INVALID */
export function readProvides(text: string): readonly string[] {
  const paths = [...new Set(text.split(/\s+/).filter((path) => path !== ""))];
  const wrong = paths.find((path) => !isResourcePath(path));
  if (wrong === undefined && paths.length <= resourcePathsMax) return paths;
  const why =
    wrong === undefined
      ? `${paths.length} paths`
      : `${JSON.stringify(wrong.slice(0, 64))} is not a valid path`;
  throw new FabricError(
    "REGISTRY_INVALID",
    `read ${providesMeta}: ${why}; use up to ${resourcePathsMax} paths of up to ${resourceDepthMax} segments, such as "/cluster/1 /gem"`,
    { details: { resourcePathsMax, resourceDepthMax } },
  );
}

/** Returns the path and all its parents except the root. */
export function prefixesOf(path: string): string[] {
  const prefixes: string[] = [];
  for (let end = path.indexOf("/", 1); end > 0; end = path.indexOf("/", end + 1))
    prefixes.push(path.slice(0, end));
  return [...prefixes, path];
}

export function meets(provided: readonly string[], need: string): boolean {
  return provided.some(
    (path) => path.startsWith(need) && (path.length === need.length || path[need.length] === "/"),
  );
}
