/** The web page with ACLs in Chromium: tokens that end, tabs that share a browser, the owner of drafts, HTTPS and a proxy. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Page } from "playwright-core";
import { afterAll, beforeAll, expect, test } from "vitest";
import { waitFor } from "../lab/command.ts";
import {
  enterToken,
  follow,
  holdRequests,
  httpOn,
  isMarked,
  openTab,
  phone,
  press,
  row,
  see,
} from "../lab/page.ts";
import { PageServer } from "../lab/page-server.ts";

let site: PageServer;

beforeAll(async () => {
  site = await PageServer.start({ hasAcls: true, options: ["--https", "127.0.0.1:8501"] });
  await site.http("PUT", "kv/secret", "1");
  await site.http("PUT", "agent/service/register", '{"Name": "vault"}');
  await site.http(
    "PUT",
    "acl/policy",
    JSON.stringify({ Name: "keys", Rules: 'key_prefix "" { policy = "write" }' }),
  );
});
afterAll(() => site?.close());

async function createToken(policy: string, more = {}): Promise<{ AccessorID: string; SecretID: string }> {
  return JSON.parse(
    await site.http("PUT", "acl/token", JSON.stringify({ Policies: [{ Name: policy }], ...more })),
  );
}

async function signOut(page: Page): Promise<void> {
  await press(page, "Token");
  await press(page, "Forget current token");
}

const storageOf = (page: Page) =>
  page.evaluate("JSON.stringify([sessionStorage, localStorage, history.state])");

test("a revoked token ends the view, and the next token may inherit its drafts", async () => {
  const { AccessorID, SecretID } = await createToken("global-management");
  const page = await site.open("#/keys/secret", phone);
  await isMarked(page, "No permission");
  await enterToken(page, SecretID);
  await page.getByRole("textbox").fill("typed");
  await follow(page, "Services");
  await row(page, "Services", "vault");
  await site.http("DELETE", `acl/token/${AccessorID}`);
  await isMarked(page, "Token ended");
  await see(page, "This token has ended.");
  expect(await page.locator("body").innerText()).not.toMatch(/vault|Tenants|ACL not found/);

  await enterToken(page, site.adminToken, "Keep them");
  await page.goBack();
  await expect.poll(() => page.getByRole("textbox").inputValue()).toBe("typed");
});

test("a token ends on the page when it expires", async () => {
  const { SecretID } = await createToken("global-management", { ExpirationTTL: "1h" });
  const page = await site.open("#/services");
  await page.clock.install();
  await page.reload();
  await enterToken(page, SecretID);
  await row(page, "Services", "vault");
  // Without a stream, only the token's own expiry can tell.
  site.process.kill("SIGSTOP");
  try {
    await page.clock.fastForward("01:00:30");
    await isMarked(page, "Token ended");
  } finally {
    site.process.kill("SIGCONT");
  }
});

test("another token gets no draft and no answer of the previous one", async () => {
  const page = await site.open("#/search?q=vault.service.consul");
  await enterToken(page, site.adminToken);
  await row(page, "Candidates", "vault");
  await follow(page, "Keys");
  await follow(page, "secret");
  await page.getByRole("textbox").fill("typed");
  expect(await storageOf(page)).toMatch(/^(?=.*typed)(?=.*vault)/);
  expect(await page.evaluate("JSON.stringify(localStorage)")).toBe("{}");
  await enterToken(page, (await createToken("keys")).SecretID);
  await expect.poll(() => page.getByRole("textbox").inputValue()).toBe("1");
  expect(await storageOf(page)).not.toMatch(/typed|vault/);
});

test("a sign-out ends the token and its drafts in all tabs, also in one that has left the page, and no other token", async () => {
  const first = await site.open("#/keys/secret");
  const tab = () => openTab(first.context(), first.url());
  const other = await tab();
  await enterToken(other, (await createToken("keys")).SecretID);
  const away = await tab();
  await enterToken(away, site.adminToken);
  await enterToken(first, site.adminToken, "Remember it");
  const second = await tab();
  for (const page of [other, away, second]) await page.getByRole("textbox").fill("typed");
  await away.goto("about:blank");

  await signOut(first);
  await away.goBack();
  for (const page of [first, second, away]) {
    await see(page, "No permission to read this key.");
    expect(await storageOf(page)).not.toMatch(new RegExp(`typed|${site.adminToken}`));
  }
  await other.reload();
  expect(await other.getByRole("textbox").inputValue()).toBe("typed");
  await enterToken(first, site.adminToken);
  await first.reload();
  await isMarked(first, "Live");
});

test("a tab keeps its remembered token and its drafts, when another tab takes another token or its user cancels", async () => {
  const first = await site.open("#/keys/secret");
  await enterToken(first, site.adminToken, "Remember it");
  await first.getByRole("textbox").fill("typed");
  const { SecretID } = await createToken("keys");
  await enterToken(await openTab(first.context(), first.url()), SecretID, "Remember it");
  await first.reload();
  await expect.poll(() => first.getByRole("textbox").inputValue()).toBe("typed");

  const release = await holdRequests(first, /acl\/rights\?stale/);
  await press(first, "Token");
  await first.getByLabel("Secret ID").fill(SecretID);
  await press(first, "Use token");
  await press(first, "Cancel");
  const checked = first.waitForEvent("requestfinished", (request) => request.url().endsWith("rights?stale"));
  release();
  await checked;
  await first.reload();
  await expect.poll(() => first.getByRole("textbox").inputValue()).toBe("typed");
});

test("a token for keys alone learns that a set owns a key, but not its name", async () => {
  await site.http(
    "POST",
    "heddle/apply",
    JSON.stringify({ declaration: { set: "base", keys: { owned: "1" } } }),
  );
  const page = await site.open("#/keys/owned");
  await enterToken(page, (await createToken("keys")).SecretID);
  await see(page, "A set owns this key.");
});

test("over HTTPS, the page follows and saves a key", async () => {
  const page = await site.open("https://localhost:8501/ui/#/keys/secure", { ignoreHTTPSErrors: true });
  await enterToken(page, site.adminToken);
  await press(page, "Save");
  await see(page, "Saved as revision");
  await site.http("PUT", "kv/secure", "other");
  await see(page, "5 bytes");
  await isMarked(page, "Live");
});

test("behind a proxy with a prefix, tokens tell hidden from empty, and a lost process is reported", async () => {
  const config = join(site.lab.directory, "nginx.conf");
  const server = "server { listen 127.0.0.1:8080; location /heddle/ { proxy_pass http://127.0.0.1:8500/; } }";
  writeFileSync(
    config,
    `daemon off; master_process off; pid ${config}.pid; events {} http { access_log off; ${server} }`,
  );
  site.host.start(["nginx", "-e", "stderr", "-c", config]);
  const proxy = "http://127.0.0.1:8080/heddle";
  await waitFor("the proxy", () => httpOn(site.host, "GET", `${proxy}/ui/`));

  const page = await site.open(`${proxy}/`);
  await see(page, "No permission to read the status of the fabric.");
  await see(page, "/etc/heddle/admin.token");
  await follow(page, "Keys");
  await see(page, "No key is visible here.");
  await press(page, "Enter token");
  await page.getByLabel("Secret ID").fill("wrong");
  await press(page, "Use token");
  await see(page, "This token is unknown");
  await page.getByLabel("Secret ID").fill(site.adminToken);
  await press(page, "Use token");
  await follow(page, "secret");
  await page.getByRole("textbox").fill("2");
  await press(page, "Save");
  await see(page, "Saved as revision");

  await site.http(
    "POST",
    "heddle/tenants",
    JSON.stringify({ name: "physics", quotas: { keyBytes: 10_000 } }),
  );
  await site.http("PUT", "kv/physics/a", "x".repeat(8500));
  await follow(page, "Tenants");
  await row(page, "Tenants", "1 problem");
  await follow(page, "physics");
  await see(page, "heddle tenant update physics");
  await follow(page, "Keys");
  await follow(page, "secret");

  await signOut(page);
  await see(page, "No permission to read this key.");
  expect(await page.getByRole("textbox").count()).toBe(0);
  await site.process.killHard();
  await see(page, "This page has lost 127.0.0.1:8080");
});
