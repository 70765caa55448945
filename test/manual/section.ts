/** Reads one section of a page of the manual, for a test that follows parts of several pages. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { projectRoot } from "../rules/source-files.ts";

/** Returns the text of a section, with its subsections. Each replacement puts a name of the site in place of the page's. */
export function section(
  path: string,
  title: string,
  replacements: Readonly<Record<string, string>> = {},
): string {
  const page = readFileSync(join(projectRoot, "docs", path), "utf8");
  const sections = [...page.split(/^## /m), ...page.split(/^###? /m)];
  const text = sections.find((each) => each.startsWith(`${title}\n`));
  if (text === undefined) throw new Error(`${path} has no section ${title}`);
  return Object.entries(replacements).reduce((result, [written, own]) => {
    if (!result.includes(written)) throw new Error(`the section ${title} of ${path} lacks ${written}`);
    return result.replaceAll(written, () => own);
  }, text);
}
