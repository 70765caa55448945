/**
 * Reads limits from the product: the value by importing its file, and the meaning from the first paragraph of its doc
 * comment. TypeScript has no API for that, so comments are found in the formatted text. A member of an object has its
 * comment in the object, or at the constant that it collects.
 */
import { dirname, join } from "node:path";
import { productFiles, projectRoot } from "../rules/source-files.ts";

export interface Limit {
  readonly name: string;
  readonly value: number;
  readonly meaning: string;
}

interface Source {
  readonly path: string;
  readonly text: string;
}

const docComment = String.raw`/\*\*((?:(?!\*/)[^])*)\*/\s*`;
const sources: readonly Source[] = productFiles();

/** Returns the limits of an exported number, or of an exported object of numbers, below one of `folders`. */
export async function limitsOf(folders: readonly string[], exported: string): Promise<readonly Limit[]> {
  const found = sources.filter(
    ({ path, text }) => folders.some((folder) => path.startsWith(folder)) && declares(text, exported),
  );
  const [source] = found;
  if (!source || found.length > 1)
    throw new Error(
      `read the limit ${exported}: ${found.length} files in ${folders.join(" and ")} export it; expected one`,
    );
  const value: unknown = (await import(join(projectRoot, source.path)))[exported];
  const members = typeof value === "number" ? { [exported]: value } : (value as Record<string, number>);
  return Object.entries(members).map(([name, each]) => {
    const comment =
      typeof value === "number" ? constantComment(source, name) : memberComment(source, exported, name);
    if (comment === undefined) throw new Error(`read the limit ${name} of ${source.path}: add a doc comment`);
    return { name, value: each, meaning: firstParagraph(comment) };
  });
}

function firstParagraph(comment: string): string {
  const [paragraph = ""] = comment.split(/\n *\*\n/);
  return paragraph.replace(/\s*\n\s*\*?\s*/g, " ").trim();
}

function declares(text: string, name: string): boolean {
  return new RegExp(`^export const ${name}\\b`, "m").test(text);
}

function constantComment(source: Source, name: string): string | undefined {
  const { text, local } = resolve(source, name);
  return new RegExp(`${docComment}(?:export )?const ${local}\\b`).exec(text)?.[1];
}

function memberComment(source: Source, object: string, name: string): string | undefined {
  const { text, local } = resolve(source, object);
  const [, body = ""] = new RegExp(`const ${local} = (\\{[^]*?\\})[^,\\n]*;`).exec(text) ?? [];
  const own = new RegExp(`${docComment}${name}[:,]`).exec(body)?.[1];
  if (own) return own;
  const collected = new RegExp(`[{,]\\s*${name}(?:: ([a-z]\\w*))?\\s*[,}]`).exec(body);
  if (collected) return constantComment(source, collected[1] ?? name);
  return [...body.matchAll(/\.\.\.(\w+)/g)]
    .map(([, spread = ""]) => memberComment(resolve(source, spread), spread, name))
    .find(Boolean);
}

/** Follows imports and re-exports to the file that declares a name, which may be called differently there. */
function resolve(source: Source, local: string): Source & { readonly local: string } {
  for (const [, names = "", from = ""] of source.text.matchAll(
    /^(?:import|export)[ \w]*\{([^}]*)\} from "(.+)"/gm,
  )) {
    if (!new RegExp(`\\b${local}\\b`).test(names)) continue;
    const next = sources.find(({ path }) => path === join(dirname(source.path), from));
    if (next) return resolve(next, new RegExp(`(\\w+) as ${local}\\b`).exec(names)?.[1] ?? local);
  }
  return { ...source, local };
}
