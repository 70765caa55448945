import { expect, test } from "vitest";
import { collectSite } from "./pages.ts";
import { sidebarOf } from "./sidebar.ts";

const siteOf = (files: Record<string, string | string[]>) => collectSite({ read: (path) => files[path] });

test("collectSite() follows links to pages, examples, folders and pictures, but not those in code", () => {
  const { pages, pictures } = siteOf({
    "README.md": "[manual](book) ![page](page.png) `[no](link)` [outside](https://example.org)",
    "page.png": "",
    book: ["README.md"],
    "book/README.md": "[home](../README.md#top) [examples](../examples/)",
    examples: ["web.yaml"],
    "examples/web.yaml": "text: '[no](link)'\n",
  });
  expect(pictures).toEqual(["page.png"]);
  expect(Object.fromEntries(pages)).toEqual({
    "index.md": "[manual](./book/index.md) ![page](./page.png) `[no](link)` [outside](https://example.org)",
    "book/index.md": "[home](./../index.md#top) [examples](./../examples/index.md)",
    "examples/index.md": expect.stringContaining("- [`web.yaml`](./web.yaml.md)"),
    "examples/web.yaml.md": expect.stringContaining("yaml\ntext: '[no](link)'\n"),
  });
});

test("collectSite() names the page with a dead link", () => {
  expect(() => siteOf({ "README.md": "[a](a.md)", "a.md": "[b](b.md)" })).toThrow(
    "read a.md: its link to b.md leads to no file",
  );
});

test("sidebarOf() lists each page once, under its title", () => {
  const { pages } = siteOf({
    "README.md": "[manual](docs/README.md)",
    "docs/README.md":
      "# Manual\n[b](second_page.md)\n## Guides\n[a](first_page.md), [more](first_page.md#more)\n## Reference\n[a](first_page.md) [b](second_page.md)",
    "docs/first_page.md": "# Using `a`",
    "docs/second_page.md": "# All options",
  });
  expect(sidebarOf(pages)).toEqual([
    { text: "Guides", collapsed: false, items: [{ text: "Using a", link: "/docs/first_page.md" }] },
    { text: "Reference", collapsed: true, items: [{ text: "All options", link: "/docs/second_page.md" }] },
  ]);
});
