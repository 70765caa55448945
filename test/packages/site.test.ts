/** The manual as a web site, built as the release workflow builds it, and read in Chromium. */
import { existsSync, globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import type { Browser } from "playwright-core";
import { afterAll, beforeAll, expect, test } from "vitest";
import { buildSite } from "../../packaging/site/build.ts";
import { launchBrowser, visit } from "../lab/browser.ts";
import { waitFor } from "../lab/command.ts";
import { Lab } from "../lab/lab.ts";
import { siteTools } from "../lab/site-tools.ts";
import { listPaths } from "../rules/source-files.ts";

const lab = new Lab();
const served = join(lab.directory, "www");
const origin = "http://127.0.0.1:8080";
const index = `${origin}/heddle/docs/`;
let browser: Browser;

beforeAll(async () => {
  buildSite(siteTools.path, join(served, "heddle"), "/heddle/");
  const host = lab.addHost("reader", 1);
  host.start(["busybox", "httpd", "-f", "-p", "127.0.0.1:8080", "-h", served]);
  await waitFor("the web server", () => host.run(["curl", "-fsS", index]));
  browser = await launchBrowser(host);
}, 400_000);
afterAll(async () => {
  await browser?.close();
  await lab.dispose();
});

test("no link of the site is dead, and no page loads anything from elsewhere", () => {
  const pages = new Map(
    globSync("**/*.html", { cwd: served }).map((path) => [
      `/${path}`,
      readFileSync(join(served, path), "utf8"),
    ]),
  );
  const links = [...pages].flatMap(([from, html]) =>
    [...html.matchAll(/<(\w+)\b[^>]*? (?:href|src)="([^"]+)"/g)]
      .map(([, tag, target = ""]) => ({ from, tag, url: new URL(target, origin + from) }))
      .filter(({ tag, url }) => tag !== "a" || url.origin === origin),
  );
  const dead = links.filter(({ url }) => {
    const path = decodeURIComponent(url.pathname).replace(/\/$/, "/index.html");
    if (url.origin !== origin || !existsSync(join(served, path))) return true;
    return url.hash !== "" && !pages.get(path)?.includes(` id="${decodeURIComponent(url.hash.slice(1))}"`);
  });
  expect(links.length).toBeGreaterThan(10_000);
  expect(dead.map(({ from, url }) => `${from}: ${url}`)).toEqual([]);
});

test("the sidebar has every page of the manual", async () => {
  const { page } = await visit(browser, index);
  const listed = await page.locator(".VPSidebar a").evaluateAll((all) => all.map((a) => a.pathname));
  const wanted = listPaths()
    .filter((path) => /^docs\/.*\.md$/.test(path) && !path.includes("README"))
    .map((path) => `/heddle/${path.replace(/md$/, "html")}`);
  expect(listed).toEqual(expect.arrayContaining(wanted));
});

test("a reader searches for a page, sees a diagram, and opens an example", async () => {
  const { page, errors } = await visit(browser, index);
  await page.getByRole("button", { name: "Search" }).click();
  await page.getByRole("searchbox").fill("flap damping");
  await page.locator("a.result[href*='guides/dns']").first().click();
  await page.waitForURL(/guides\/dns\.html#flap-damping/);

  for (const path of globSync("heddle/docs/concepts/*.html", { cwd: served, exclude: ["**/index.html"] })) {
    await page.goto(`${origin}/${path}`);
    await page.locator(".language-mermaid svg .node").first().waitFor();
  }

  await page.goto(`${origin}/heddle/docs/guides/render.html`);
  await page.locator(".vp-doc a[href*='examples/render/']").first().click();
  await page.locator(".language-ts", { hasText: "export default" }).waitFor();
  expect(errors).toEqual([]);
});
