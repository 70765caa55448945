/**
 * Checks that imports go to lower layers only, never to the same layer, and enter a folder through its `index.ts`.
 * docs/internals/architecture.md describes the layers. A lower layer can therefore be used and tested without the upper ones.
 */
import { dirname, join, normalize } from "node:path";
import { describe, expect, test } from "vitest";
import { productFiles, type SourceFile, sourceFiles } from "./source-files.ts";

const layers: readonly (readonly string[])[] = [
  ["cli", "web"],
  ["features"],
  ["daemon", "render"],
  ["plugins", "api"],
  ["control", "host"],
  ["bgp", "dns", "overlay"],
  ["ipam", "registry"],
  ["store", "kernel", "health", "policy"],
  ["base/http", "base/tenancy"],
  ["base/addr", "base/files", "base/grpc", "base/problems", "base/process", "base/x509"],
  [
    "base/clock",
    "base/errors",
    "base/listeners",
    "base/memory",
    "base/queue",
    "base/reach",
    "base/search",
    "base/text",
  ],
  ["base/defects"],
];

/** npm packages and Node modules that only some folders may import, with the reason. */
const reserved: readonly { readonly module: RegExp; readonly only: RegExp; readonly because: string }[] = [
  { module: /^node:sqlite$/, only: /^store\/sqlite\//, because: "its class names may still change" },
  { module: /^koffi$/, only: /^(kernel\/libc|dns\/fast)\//, because: "only these two folders call libc" },
  {
    module: /^@grpc\//,
    only: /^store\/etcd\/grpc-/,
    because: "agents and servers use control/grpc",
  },
  {
    module: /^node:https$/,
    only: /^(base\/http\/|api\/http\/|health\/probes\/)/,
    because: "clients use base/http",
  },
  { module: /^commander$/, only: /^cli\//, because: "only the command line parses the command line" },
  { module: /^pino$/, only: /^(daemon|cli)\//, because: "modules receive a log as a parameter" },
];

/** Features enter `daemon` also through these, so that a server loads no code of the agent. */
const featureEntries = [
  "daemon/agent/index.ts",
  "daemon/server/index.ts",
  "daemon/process/index.ts",
  // These are loaded on demand. Without a bundle, an index that exported them would load them at once.
  "daemon/up.ts",
  "daemon/one-address.ts",
  "daemon/agent/agent.ts",
  "daemon/agent/containers/address-answers.ts",
  "daemon/server/server.ts",
  "daemon/server/restart-until-started.ts",
  "daemon/process/address-messages.ts",
  "daemon/process/status/row-problem.ts",
  "daemon/process/status/verdict.ts",
];

/** Contains the name and version of the release. It belongs to no layer. */
const manifest = "package.json";

function importsOf(text: string): string[] {
  const statement =
    /^\s*(?:import|export)\b[^;"']*?\bfrom\s*["']([^"']+)["']|^\s*import\s*["']([^"']+)["']|\bimport\(\s*["']([^"']+)["']\s*\)/gm;
  return [...text.matchAll(statement)].map((match) => match[1] ?? match[2] ?? match[3] ?? "");
}

/** Returns the top folder; each folder of `base` is a module of its own. */
function moduleOf(path: string): string {
  return path.split("/", path.startsWith("base/") ? 2 : 1).join("/");
}

function layerOf(folder: string): number {
  return layers.findIndex((layer) => layer.includes(folder));
}

function complaint(from: string, specifier: string): string | undefined {
  const rule = reserved.find(({ module }) => module.test(specifier));
  if (rule && !rule.only.test(from)) return `${from} imports ${specifier}, reserved because ${rule.because}`;
  if (!specifier.startsWith(".")) return undefined;
  const to = normalize(join(dirname(from), specifier));
  if (/^daemon\/(server|process)\//.test(from) && to.startsWith("daemon/agent/"))
    return `${from} imports ${to}: a server runs without an agent; move shared code to daemon/process`;
  if (to === manifest) return undefined;
  const fromFolder = moduleOf(from);
  const toFolder = moduleOf(to);
  if (fromFolder === toFolder) return undefined;
  if (layerOf(toFolder) < 0) return `${from} imports ${to}, which is in no layer`;
  if (layerOf(toFolder) <= layerOf(fromFolder)) return `${from} imports ${to}: import from lower layers only`;
  if (fromFolder === "features" && featureEntries.includes(to)) return undefined;
  // Every command loads it. Without a bundle, the index would load much more.
  if (to === "features/declare-features.ts") return undefined;
  // The web page runs this code too, and a browser cannot load the index of `api`.
  if (to === "api/answers/index.ts") return undefined;
  if (to !== `${toFolder}/index.ts`) return `${from} imports ${to}: import ${toFolder}/index.ts instead`;
  return undefined;
}

/** Returns one cycle for each import that closes one. */
function cyclesIn(imports: ReadonlyMap<string, readonly string[]>): string[] {
  const visited = new Set<string>();
  const visit = (path: string, chain: readonly string[]): string[] => {
    if (chain.includes(path)) return [[...chain.slice(chain.indexOf(path)), path].join(" → ")];
    if (visited.has(path)) return [];
    visited.add(path);
    return (imports.get(path) ?? []).flatMap((next) => visit(next, [...chain, path]));
  };
  return [...imports.keys()].flatMap((path) => visit(path, []));
}

/** Returns the files that each file imports. */
function importGraph(files: readonly SourceFile[]): Map<string, readonly string[]> {
  const imports = files.map(({ path, text }) => {
    const relative = importsOf(text).filter((specifier) => specifier.startsWith("."));
    return [path, relative.map((specifier) => join(dirname(path), specifier))] as const;
  });
  return new Map(imports);
}

/** Returns the graph in which each feature, and each folder of the agent and of the server, counts as one file. */
function byPartFolder(imports: ReadonlyMap<string, readonly string[]>): Map<string, readonly string[]> {
  const folderOf = (path: string) =>
    /^(features|daemon\/agent|daemon\/server)\/[^/]+\//.exec(path)?.[0] ?? path;
  const folders = new Map<string, readonly string[]>();
  for (const [path, imported] of imports) {
    // Every part imports this file, which collects the types of the hooks that their folders define.
    if (path === "daemon/agent/agent-part.ts") continue;
    const folder = folderOf(path);
    const others = imported.map(folderOf).filter((each) => each !== folder);
    folders.set(folder, [...new Set([...(folders.get(folder) ?? []), ...others])]);
  }
  return folders;
}

describe("imports", () => {
  test("form no cycle, not even of types", () => {
    expect(cyclesIn(importGraph(sourceFiles()))).toEqual([]);
    expect(cyclesIn(new Map(Object.entries({ a: ["b"], b: ["c"], c: ["b"] })))).toEqual(["b → c → b"]);
  });

  test("form no cycle between the folders of parts", () => {
    expect(cyclesIn(byPartFolder(importGraph(productFiles()))), "call the later part through a hook").toEqual(
      [],
    );
    const crossing = { "features/a/x.ts": ["features/b/x.ts"], "features/b/y.ts": ["features/a/agent/y.ts"] };
    expect(cyclesIn(byPartFolder(new Map(Object.entries(crossing))))).toEqual([
      "features/a/ → features/b/ → features/a/",
    ]);
  });

  test("lead from the parts of the server to no code of the agent", () => {
    const imports = importGraph(productFiles());
    const reached = new Set(["features/server-parts.ts"]);
    for (const path of reached) for (const next of imports.get(path) ?? []) reached.add(next);
    expect(reached).toContain("daemon/server/parts/control.ts");
    expect([...reached].filter((path) => /^(daemon|features\/[^/]+)\/agent\//.test(path))).toEqual([]);
  });

  test("every product folder belongs to a layer", () => {
    const folders = new Set(productFiles().map(({ path }) => moduleOf(path)));
    expect([...folders].filter((folder) => layerOf(folder) < 0)).toEqual([]);
  });

  test("go to the index.ts of lower layers, and to reserved modules from the allowed folders", () => {
    const complaints = productFiles().flatMap(({ path, text }) =>
      importsOf(text).map((specifier) => complaint(path, specifier)),
    );
    expect(complaints.filter((each) => each !== undefined)).toEqual([]);
  });

  test("the rule reports imports from an upper or the same layer, and imports that bypass index.ts", () => {
    expect(complaint("store/memory/x.ts", "../../ipam/index.ts")).toContain("lower layers only");
    expect(complaint("ipam/x.ts", "../registry/index.ts")).toContain("lower layers only");
    expect(complaint("ipam/x.ts", "../base/addr/ip.ts")).toContain("import base/addr/index.ts");
    expect(complaint("daemon/x.ts", "../features/index.ts")).toContain("lower layers only");
    expect(complaint("features/x.ts", "../daemon/agent/dns/part.ts")).toContain("index.ts instead");
    expect(complaint("cli/x.ts", "../daemon/agent/index.ts")).toContain("import daemon/index.ts");
    expect(complaint("api/x.ts", "node:sqlite")).toContain("reserved");
    expect(
      importsOf('import {\n  a,\n} from "../b.ts";\nexport * from "./c.ts";\nawait import("./d.ts")'),
    ).toEqual(["../b.ts", "./c.ts", "./d.ts"]);
  });
});
