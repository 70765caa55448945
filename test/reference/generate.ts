/**
 * Generates the reference pages: `pages/NAME.ts` exports `page()`, which returns the text of docs/reference/NAME.md.
 * A new page is one file in `pages/`. It must not depend on the machine, the time or the environment.
 */
import { globSync } from "node:fs";
import { basename, join } from "node:path";
import { projectRoot } from "../rules/source-files.ts";

export const pageNames: readonly string[] = globSync("pages/*.ts", { cwd: import.meta.dirname })
  .filter((path) => !path.endsWith(".test.ts"))
  .map((path) => basename(path, ".ts"))
  .toSorted();

export function pagePath(name: string): string {
  return join(projectRoot, "docs/reference", `${name}.md`);
}

export async function generatePage(name: string): Promise<string> {
  const { page }: { page(): string | Promise<string> } = await import(`./pages/${name}.ts`);
  return await page();
}
