/** Derives the site's sidebar from the index of the manual, so that there is one list of pages. Pure. */
import { join } from "node:path";
import { pageOf, titleOf } from "./pages.ts";

export interface SidebarGroup {
  readonly text: string;
  readonly collapsed: boolean;
  readonly items: readonly { readonly text: string; readonly link: string }[];
}

/** Each section of the index is a group, and a page stands in the first section that links to it. */
export function sidebarOf(pages: ReadonlyMap<string, string>): SidebarGroup[] {
  const listed = new Set<string>();
  const [, ...sections] = (pages.get(pageOf("docs/README.md")) ?? "").split(/^## /m);
  return sections.map((section, index) => {
    const links = new Set(section.match(/(?<=\]\()\.\/[^)#]+\.md/g)?.map((link) => join("docs", link)));
    const paths = [...links].filter((path) => !listed.has(path));
    for (const path of paths) listed.add(path);
    return {
      text: section.slice(0, section.indexOf("\n")),
      collapsed: index > 0,
      items: paths.map((path) => ({ text: titleOf(pages.get(path) ?? "") ?? path, link: `/${path}` })),
    };
  });
}
