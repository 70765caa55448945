/** The steps of a user on the web page, for the tests that open it in Chromium. */
import type { Browser, BrowserContext, BrowserContextOptions, Page } from "playwright-core";
import { expect, onTestFinished } from "vitest";
import { visit } from "./browser.ts";
import type { Host } from "./host.ts";

export const phone: BrowserContextOptions = { viewport: { width: 360, height: 740 } };

/** Opens the address in a new profile, which ends with the test. The test fails if the page has had an error. */
export async function openPage(
  browser: Browser,
  url: string,
  options?: BrowserContextOptions,
): Promise<Page> {
  const context = await browser.newContext(options);
  onTestFinished(() => context.close());
  return openTab(context, url);
}

export async function openTab(context: BrowserContext, url: string): Promise<Page> {
  const { page, errors } = await visit(context, url);
  // The question before a page with drafts is left.
  page.on("dialog", (dialog) => void dialog.accept());
  onTestFinished(() => expect(errors).toEqual([]));
  return page;
}

export const see = (page: Page, text: string | RegExp) => page.getByText(text).first().waitFor();
export const press = (page: Page, name: string) => page.getByRole("button", { name, exact: true }).click();
export const follow = (page: Page, name: string) =>
  page.getByRole("link", { name, exact: true }).first().click();
export const row = (page: Page, table: string, text: string | RegExp) =>
  page.getByRole("table", { name: table }).getByRole("row").filter({ hasText: text }).first().waitFor();

/** Waits until the header says this about the view. */
export async function isMarked(page: Page, word: string | RegExp): Promise<void> {
  await page.getByRole("banner").getByText(word, { exact: true }).waitFor();
}

/** `choices` are the labels of the boxes to tick. */
export async function enterToken(page: Page, secret: string, ...choices: readonly string[]): Promise<void> {
  await page.getByRole("banner").getByRole("button", { name: /token/i }).click();
  await page.getByLabel("Secret ID").fill(secret);
  for (const choice of choices) await page.getByLabel(choice).check();
  await press(page, "Use token");
  await page.getByRole("dialog").waitFor({ state: "detached" });
}

/** Makes the server slow: new requests to matching addresses wait until the returned function is called. */
export async function holdRequests(page: Page, address: RegExp): Promise<() => void> {
  const { promise, resolve } = Promise.withResolvers<void>();
  await page.route(address, (route) => promise.then(() => route.continue()));
  return resolve;
}

/** Sends a request of another client, and returns the body of its response. */
export async function httpOn(
  host: Host,
  method: string,
  url: string,
  body = "",
  token = "",
): Promise<string> {
  const options = ["-sS", "--fail-with-body", "-X", method, "-H", `X-Consul-Token: ${token}`];
  const { status, stdout, stderr } = await host.runAsync(["curl", ...options, "--data-raw", body, url]);
  if (status !== 0) throw new Error(`${method} ${url}: ${stderr}${stdout}`);
  return stdout;
}
