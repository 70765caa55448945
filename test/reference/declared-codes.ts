/** Reads the codes of errors and problems with their comments, from `base` and from each feature's `declared.ts` and `problems*.ts`. */
import { productFiles } from "../rules/source-files.ts";

export interface DeclaredCode {
  readonly code: string;
  /** The text between the comment's delimiters; empty if the code has none. */
  readonly comment: string;
  readonly path: string;
  /** The comment of the code's section. */
  readonly header: string;
}

export function isDeclaration(path: string): boolean {
  return /^(base\/(errors|problems)\/codes\/|features\/[^/]+\/(declared|problems(-\w+)?)\.ts$)/.test(path);
}

const comment = String.raw`\/\*\*((?:(?!\*\/).)*)\*\/\n *`;

export function declaredCodes(kind: "errors" | "problems"): DeclaredCode[] {
  const files = productFiles().filter(({ path }) => isDeclaration(path));
  return files.flatMap(({ path, text }) => {
    const isFeature = path.endsWith("/declared.ts");
    if (!isFeature && !path.includes(`/${kind}`)) return [];
    const section = isFeature
      ? `(?:${comment})?${kind}: \\{(\\n.*?)\\n {2}\\}`
      : `^${comment}.*?(?<=\\n)export const \\w+ = \\{(.*?)\\n\\}`;
    const [, header = "", body = ""] = new RegExp(section, "s").exec(text) ?? [];
    const entry = new RegExp(`(?:${comment})?(?<=\\n {${isFeature ? 4 : 2}})"?([\\w-]+)"?: `, "gs");
    return [...body.matchAll(entry)].map(([, comment = "", code = ""]) => ({ code, comment, path, header }));
  });
}
