/**
 * Finds names in the source: status rows, checks, hops, kernel objects, environment variables and keys of metadata.
 * test/rules/listed-names.test.ts compares them with the hand-written pages of the manual. The product exports no list of most
 * of them. It does for problems, checks and hops, but importing those lists loads too much of the product for a quick rule.
 *
 * The functions search the text of the source, so each one depends on a way of writing. The rule notices when that changes,
 * because the page then has names that the search no longer finds.
 */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { errorCodes } from "../../base/errors/index.ts";
import { productFiles, projectRoot, type SourceFile } from "../rules/source-files.ts";

const files = productFiles().map(({ path, text }) => ({
  path,
  text: text.replace(/^\s*(?:\/\*[\s\S]*?\*\/|\/\/.*)/gm, ""),
}));

function below(...prefixes: readonly string[]): readonly SourceFile[] {
  return files.filter(({ path }) => prefixes.some((prefix) => path.startsWith(prefix)));
}

/** Returns the first group of every match. */
function find(sources: readonly Pick<SourceFile, "text">[], ...patterns: readonly RegExp[]): string[] {
  return sources.flatMap(({ text }) =>
    patterns.flatMap((pattern) => [...text.matchAll(pattern)].map(([, name = ""]) => name)),
  );
}

/** Returns the first group of every match of `inner` within the first groups of `outer`. */
function findWithin(sources: readonly SourceFile[], outer: RegExp, inner: RegExp): string[] {
  const parts = find(sources, outer).map((text) => ({ text }));
  return find(parts, inner);
}

/** These files build a row with a name that their caller passes. */
const rowBuilders = [
  "daemon/process/part.ts",
  "daemon/process/status/shares.ts",
  "daemon/process/write-watch.ts",
  "features/kubernetes/cluster-access.ts",
];

/** A name that cannot be resolved is returned with its file, so that the rule fails instead of missing a row. */
export function statusRows(): string[] {
  return below("daemon/", "features/").flatMap((file) =>
    find(
      [file],
      /\{\s*name: ([^,\n]+),\s*state[:,]/g,
      /\{\s*(name),\s*state:/g,
      /(?<!function )\b(?:statusRow|problemRows|failedRow|serversOwnRow|clusterRow)\(\s*([^,]+),/g,
      /new WriteWatch\(\w+, \{ name: ([^,]+),/g,
    ).flatMap(
      (expression) =>
        textOf(expression, file) ?? (rowBuilders.includes(file.path) ? [] : `${expression} in ${file.path}`),
    ),
  );
}

/** Resolves a literal, or a constant of this file or of another one. A placeholder in a template becomes `NAME`. */
function textOf(expression: string, file: SourceFile): string | undefined {
  if (/^["`]/.test(expression)) return expression.slice(1, -1).replace(/\$\{.*?\}/g, "NAME");
  if (!/^\w+$/.test(expression)) return undefined;
  const declaration = `const ${expression} = "([^"]+)"`;
  return (
    find([file], new RegExp(declaration, "g"))[0] ?? find(files, new RegExp(`export ${declaration}`, "g"))[0]
  );
}

export function problemKinds(): string[] {
  return findWithin(below("api/heddle/"), /const problemKinds = \[(.*?)\]/gs, /"([^"]+)"/g);
}

export function doctorChecks(): string[] {
  return find(below("host/doctor/checks/"), /: Check<.*> = \{\s*name: "([^"]+)"/g);
}

export function traceHops(): string[] {
  return find(below("features/trace/"), /\bhop: "([^"]+)"/g, /const \w+Hop = "([^"]+)"/g);
}

export function nftTables(): string[] {
  return find(files, /family: "(?:inet|bridge)",\s+name: "(heddle\w*)"/g);
}

/** Returns `overlay`, and the halves of the features that program the kernel. */
function kernelCode() {
  return files.filter(({ path }) => /^(overlay|features\/[^/]+\/(kernel|monitor))\//.test(path));
}

/** Returns whole names and prefixes alike. */
export function interfaceNames(): string[] {
  const overlay = [...kernelCode(), ...below("features/peers/")];
  return [
    ...find(overlay, /"(h[dp][a-z]*|heddle[a-z\d]+)"/g),
    ...find(overlay, /`\$\{hostPrefix\}([a-z]+)/g).map((suffix) => `hd${suffix}`),
  ];
}

/** Leaves out Linux's own tables, whose numbers are below 256. */
export function routingTables(): string[] {
  return find(files, /const \w+Table = (\d{4,});/g);
}

export function rulePriorities(): string[] {
  const overlay = kernelCode();
  const declarations = /const \w*[rR]ulePriority = \{(.*?)\}/gs;
  const absolute = findWithin(overlay, declarations, /: (\d+)/g);
  const first = Math.min(...absolute.map(Number));
  const relative = findWithin(overlay, declarations, /\.claimedHere - (\d+)/g);
  return [...absolute, ...relative.map((distance) => `${first - Number(distance)}`)];
}

/** Returns the last segment of each path. */
export function sysctls(): string[] {
  const overlay = kernelCode();
  return [
    ...find(overlay, /"ipv[46]\/(\w+)"/g, /"(nf_conntrack_\w+|bridge-nf-[\w-]+)"/g),
    ...findWithin(overlay, /\[["`]ipv(?:[46]|\$\{family\})["`],(.*?)\]/g, /"(?!(?:conf|neigh|all)")(\w+)"/g),
  ];
}

export function environmentVariables(): string[] {
  const launcher = { text: readFileSync(join(projectRoot, "cli/heddle"), "utf8") };
  const codes: readonly string[] = errorCodes();
  return [
    ...find([...files, launcher], /\b((?:HEDDLE|CONSUL)_[A-Z_]+)/g),
    ...find(files, /\benv\["(\w+)"\](?! = )/g, /\.env\(\s*"(\w+)"/g),
    ...findWithin(files, /\{([^{}]*)\} = process\.env/g, /\b([A-Z][A-Z_]+)\b/g),
    ...find(below("plugins/cni/"), /"(CNI_[A-Z_]+)"/g).filter((name) => !codes.includes(name)),
  ];
}

/** Names of Kubernetes objects, of a gRPC header and of a DNS label, which look like keys of metadata. */
const otherNames = [
  "heddle-agent",
  "heddle-authority",
  "heddle-removal",
  "heddle-store",
  "heddle-error-bin",
  "heddle-loop-check",
];

export function metadataKeys(): string[] {
  const services = below("features/kubernetes/services/catalog-entries.ts");
  return [
    ...find(files, /"(heddle(?:-|\.io\/)[a-z][a-z-]*)"/g).filter((name) => !otherNames.includes(name)),
    ...find(files, /\$\{annotationPrefix\}([a-z-]*[a-z])`/g).map((name) => `heddle.io/${name}`),
    ...find(services, /\$\{prefix\}([a-z-]+)`/g).map((name) => `heddle.io/service-${name}`),
    ...find(
      below("features/kubernetes/agent/services/", "api/consul/json/node-meta.ts"),
      /"((?:kubernetes|consul|external)-[a-z-]+)":/g,
    ),
    ...find(below("dns/"), /\bmeta\??\.?\["([\w-]+)"\]/g),
    ...find(below("policy/"), /const \w+Label = "([^"]+)"/g),
    ...find(below("features/docker/driver/network-options.ts"), /"(heddle\.[a-z.-]+)"/g),
  ];
}

/** Returns the fields of Docker labels, without `heddle.` and `heddle.check.`. */
export function dockerFields(set: "plainFields" | "checkFields"): string[] {
  const declaration = new RegExp(`const ${set} = new Set\\(\\[(.*?)\\]`, "gs");
  return findWithin(below("features/docker/registrar/"), declaration, /"([^"]+)"/g);
}
