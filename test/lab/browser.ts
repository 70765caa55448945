/** Debian's Chromium on a host of a lab. playwright-core drives it through a pipe, so no port is needed. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import {
  type Browser,
  type BrowserContext,
  type BrowserContextOptions,
  chromium,
  type Page,
} from "playwright-core";
import type { Host } from "./host.ts";

/** Generous, because two cores may run three fabrics. */
const timeoutMs = 90_000;

export function launchBrowser(host: Host): Promise<Browser> {
  const executablePath = join(host.binDir, "chromium");
  writeFileSync(executablePath, `#!/bin/sh\nexec ${host.enter.join(" ")} chromium "$@"\n`, { mode: 0o755 });
  return chromium.launch({ executablePath, timeout: timeoutMs });
}

export interface Visit {
  readonly page: Page;
  /** Exceptions of the page, and violations of its Content-Security-Policy. */
  readonly errors: readonly string[];
}

/** Opens the address with empty storage, or as a further tab of a context. */
export async function visit(
  browser: Browser | BrowserContext,
  url: string,
  options: BrowserContextOptions = {},
): Promise<Visit> {
  const page = await browser.newPage(options);
  const errors: string[] = [];
  page.setDefaultTimeout(timeoutMs);
  page.on("pageerror", ({ message }) => errors.push(message));
  page.on("console", (message) => {
    if (/Content Security Policy|Trusted/.test(message.text())) errors.push(message.text());
  });
  await page.goto(url);
  return { page, errors };
}
