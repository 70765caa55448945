/**
 * Gives each importer of an `index.ts` only the re-exports that it names. esbuild otherwise lets a chunk import every file that
 * an index names and that any other chunk uses: an agent would load the server, and a lazy feature would not stay lazy.
 *
 * The names travel as a query, and each query is a module of its own: `import { a, b } from "./index.ts?a,b"`. The index's own
 * code is in one more module, which all of them share. Text that the patterns miss is only bundled less finely. Line numbers stay.
 */

const namedImport = /^((?:import|export) \{([^}]*)\} from "\.[^"]*\/index\.ts)"/gm;
const reExport = /^export (type )?(?:\{([^}]*)\}|\*) from "([^"]+)";$/gm;
/** No name contains a hyphen. */
const ownCode = "?own-code";

/** Adds the query to each import of an index. */
export function withNarrowImports(source: string): string {
  return source.replace(namedImport, (_, head: string, list: string) => {
    const names = valuesOf(list).map((each) => each.split(" as ")[0]);
    return `${head}?${names.join(",")}"`;
  });
}

/** Returns the module for a query of an index with this text. Without a query it has all exports. */
export function narrowIndex(index: string, query: string): string {
  if (query === ownCode) return index.replace(reExport, (statement) => statement.replace(/[^\n]/g, ""));
  const missing = new Set(query.slice(1).split(","));
  const isWanted = (member: string) => query === "" || missing.delete(member.split(" as ").at(-1) ?? "");
  const named: string[] = [];
  const others = [`./index.ts${ownCode}`];
  for (const [, isType, list, from = ""] of index.matchAll(reExport)) {
    if (isType) continue;
    const kept = valuesOf(list ?? "").filter(isWanted);
    if (kept.length > 0) named.push(`export { ${kept.join(", ")} } from "${from}";`);
    if (list === undefined) others.push(from.endsWith("/index.ts") ? `${from}${query}` : from);
  }
  const searched = missing.size > 0 ? others : [];
  return [...named, ...searched.map((from) => `export * from "${from}";`)].join("\n");
}

/** Returns the members of a list such as `a, type B, c as d` that are no types. */
function valuesOf(list: string): string[] {
  return list
    .replace(/\/\*.*?\*\/|\/\/[^\n]*/gs, "")
    .split(",")
    .map((each) => each.trim())
    .filter((each) => each !== "" && !each.startsWith("type "));
}
