/** One host with `heddle up` and a browser, for the tests of the web page that need no containers. */
import { randomUUID } from "node:crypto";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Browser, BrowserContextOptions, Page } from "playwright-core";
import { launchBrowser } from "./browser.ts";
import type { Background } from "./command.ts";
import { Lab } from "./lab.ts";
import { httpOn, openPage } from "./page.ts";
import { startServer } from "./start.ts";

const address = "http://127.0.0.1:8500";

export class PageServer {
  readonly lab = new Lab();
  readonly host = this.lab.addHost("h1", 1);
  readonly adminToken = randomUUID();
  declare process: Background;
  declare browser: Browser;

  static async start({ hasAcls = false, options = [] as readonly string[] } = {}): Promise<PageServer> {
    const site = new PageServer();
    const file = join(site.lab.directory, "admin.token");
    writeFileSync(file, site.adminToken, { mode: 0o600 });
    const acl = hasAcls ? ["--acl", "deny", "--acl-initial-token-file", file] : ["--acl", "off"];
    const all = ["--node", "h1", "--no-docker", ...acl, ...options];
    site.process = await startServer(site.host, { role: "up", options: all });
    site.browser = await launchBrowser(site.host);
    return site;
  }

  /** Takes an address, or its fragment alone. */
  open(url: string, options?: BrowserContextOptions): Promise<Page> {
    return openPage(this.browser, url.startsWith("#") ? `${address}/ui/${url}` : url, options);
  }

  /** Sends a request with all rights. `path` follows `/v1/`. */
  http(method: string, path: string, body?: string): Promise<string> {
    return httpOn(this.host, method, `${address}/v1/${path}`, body, this.adminToken);
  }

  heddle(...args: readonly string[]): string {
    return this.host.run(this.host.heddle(...args));
  }

  async close(): Promise<void> {
    await this.browser.close();
    await this.lab.dispose();
  }
}
