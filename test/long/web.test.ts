/** The web page in Chromium, on the demo's shop: faults, editing, many services, outages, a proxy and tokens. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Browser, BrowserContextOptions, Page } from "playwright-core";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { faults } from "../demo/faults.ts";
import { Shop } from "../demo/shop.ts";
import { launchBrowser, visit } from "../lab/browser.ts";
import { ready, waitFor } from "../lab/command.ts";
import { heddleCommand } from "../lab/heddle.ts";

const agent = "http://127.0.0.1:8500";
const server = "http://127.0.0.1:8510";
let shop: Shop;
let browser: Browser;

beforeAll(async () => {
  shop = new Shop();
  await shop.startFabric();
  await shop.startServices();
  browser = await launchBrowser(shop.h1);
});
afterAll(async () => {
  await browser?.close();
  await shop?.lab.dispose();
});

async function open(url: string, options: BrowserContextOptions = {}): Promise<Page> {
  const { page, errors } = await visit(browser, url.startsWith("#") ? `${agent}/ui/${url}` : url, options);
  onTestFinished(async () => {
    await page.context().close();
    expect(errors).toEqual([]);
  });
  return page;
}

async function http(
  method: string,
  url: string,
  body: string | Uint8Array = "",
  token = "",
): Promise<string> {
  const file = join(shop.lab.directory, "body");
  writeFileSync(file, body);
  const options = [
    "-sS",
    "--fail-with-body",
    "-X",
    method,
    "-H",
    `X-Consul-Token: ${token}`,
    "--data-binary",
    `@${file}`,
  ];
  const { status, stdout, stderr } = await shop.h1.runAsync(["curl", ...options, url]);
  if (status !== 0) throw new Error(`${method} ${url}: ${stderr}${stdout}`);
  return stdout;
}

const see = (page: Page, text: string | RegExp) => page.getByText(text).first().waitFor();
const press = (page: Page, name: string) => page.getByRole("button", { name, exact: true }).click();
const row = (page: Page, table: string, text: string | RegExp) =>
  page.getByRole("table", { name: table }).getByRole("row").filter({ hasText: text }).first().waitFor();

test("a healthy fabric says so, and every view fits a phone", async () => {
  const page = await open(agent, { viewport: { width: 360, height: 740 } });
  await see(page, "The fabric is healthy");
  const contents = {
    Services: "proxy",
    Nodes: "h3",
    Networks: "10.90.0.0/22",
    Flows: "cache",
    Keys: "shop/",
    Tenants: "has no tenants",
    Datacenters: "reads no other",
  };
  for (const [name, text] of Object.entries(contents)) {
    await page.getByRole("navigation").getByRole("link", { name }).click();
    await page.getByRole("heading", { name, level: 1 }).waitFor();
    await page.getByRole("main").getByText(text).filter({ visible: true }).first().waitFor();
    expect(await page.evaluate("document.documentElement.scrollWidth"), name).toBe(360);
  }
});

test("the keyboard alone explains a name, an address and a key, and runs a trace", async () => {
  const page = await open("#/trace");
  await see(page, "Live");
  const type = async (...texts: readonly string[]) => {
    for (const text of texts)
      await (/^(Tab|Enter|\/)$/.test(text) ? page.keyboard.press(text) : page.keyboard.type(text));
  };
  await type("Tab", "Enter", "Tab", "api-1", "Tab", "db-1", "Tab", "5432", "Enter");
  await see(page, /^api-1 .* → db-1 /);
  await row(page, "Hops", /passed.*probe/);
  await page.getByRole("main").focus();
  await type("/", "db", "Enter");
  await row(page, "Candidates", /db-1.*in the answer/);
  await type("Tab", "/", `${shop.workloads.get("cache-1")?.address}:6379`, "Enter");
  await page.getByRole("definition").filter({ hasText: "cache-1" }).waitFor();
  await type("Tab", "/", "shop/ba", "Enter");
  await row(page, "Keys", "shop/banner");
});

test("the page of a server says that it cannot trace", async () => {
  await see(await open(`${server}/ui/#/trace?from=a&to=b`), "heddle trace a b");
});

test("editing a key keeps its flags and line endings, and never overwrites another change unasked", async () => {
  const url = `${agent}/v1/kv/shop/a%20b%3F%25/motd`;
  await http("PUT", `${url}?flags=7`, "one\r\n");
  const page = await open("#/keys/shop/");
  await page.getByRole("link", { name: "a b?%/" }).click();
  await page.getByRole("link", { name: "motd" }).click();
  await page.getByRole("textbox").fill("mine\n");
  await http("PUT", `${url}?flags=7`, "<img src=x onerror=alert(1)>");
  await see(page, "Someone else changed this key");
  await see(page, "<img src=x onerror=alert(1)>");
  expect(await page.getByRole("button", { name: "Save" }).isDisabled()).toBe(true);
  await press(page, "Overwrite it with my value");
  await see(page, "Saved as revision");
  expect(JSON.parse(await http("GET", url))).toMatchObject([{ Flags: 7, Value: btoa("mine\r\n") }]);

  await row(page, "History", /mine\s*current/);
  await page.getByRole("row", { name: /one/ }).last().getByRole("button", { name: "Restore" }).click();
  await press(page, "Save");
  await row(page, "History", /one\s*current/);
  await press(page, "Delete");
  await press(page, "Delete it");
  await see(page, "This key does not exist");
});

test("a binary value is created from a file, and edited as Base64", async () => {
  const page = await open("#/keys/blob");
  const file = { name: "blob", mimeType: "application/octet-stream", buffer: Buffer.from([0, 255, 13]) };
  await page.getByLabel("Load a file").setInputFiles(file);
  await see(page, "binary, as Base64");
  await press(page, "Save");
  await see(page, "3 bytes");
  expect(await page.getByRole("textbox").inputValue()).toBe("AP8N");
  await page.getByRole("textbox").fill("AP8N!");
  await press(page, "Save");
  await see(page, "not valid Base64");
  expect(JSON.parse(await http("GET", `${agent}/v1/kv/blob`))).toMatchObject([{ Value: "AP8N" }]);
});

test("a hidden tab closes its stream, and catches up", async () => {
  const page = await open("#/services");
  await row(page, "Services", "proxy");
  const hide = (isHidden: boolean) =>
    page.evaluate(`Object.defineProperty(document, "hidden", { value: ${isHidden}, configurable: true });
      document.dispatchEvent(new Event("visibilitychange"))`);
  await Promise.all([
    page.waitForEvent("requestfailed", (request) => request.url().includes("/events")),
    hide(true),
  ]);
  await http("PUT", `${agent}/v1/agent/service/register`, JSON.stringify({ Name: "meanwhile" }));
  await Promise.all([page.waitForRequest(/events.*since/), hide(false)]);
  await row(page, "Services", "meanwhile");
});

test("a route appears with its gateway, among all networks and on the page of its own", async () => {
  shop.heddle("route", "add", "10.0.5.0/24", "--via", "h2", "--network", "shop");
  onTestFinished(() => void shop.heddle("route", "rm", "10.0.5.0/24"));
  for (const view of ["#/networks", "#/networks/shop"])
    await row(await open(view), "Routes", /10\.0\.5\.0\/24\s*h2.*shop/);
});

test("the name of a service is never shown as a command", async () => {
  const service = { ID: "odd", Name: "a; run `echo b`", Check: { TTL: "1h" } };
  await http("PUT", `${agent}/v1/agent/service/register`, JSON.stringify(service));
  await http("PUT", `${agent}/v1/agent/check/fail/service:odd?note=%60echo+c%60`);
  const problem = (await open("#/"))
    .getByRole("list", { name: "Problems" })
    .getByRole("listitem")
    .filter({ hasText: "echo b" });
  await problem.waitFor();
  expect(await problem.locator("code").allTextContents()).toEqual(["heddle check ls"]);
  await http("PUT", `${agent}/v1/agent/service/deregister/odd`);
});

test("the first view names each of six faults", async () => {
  const page = await open("#/");
  const heals = [];
  for (const fault of Object.values(faults)) heals.push(await fault.inject(shop));
  const problems = page.getByRole("list", { name: "Problems" }).getByRole("listitem");
  for (const hasText of [
    /Failing check.*web.*404/s,
    /Cut path.*h2/s,
    /Small MTU/,
    /Server.*h3/s,
    /Full pool.*jobs/s,
  ])
    await problems.filter({ hasText }).first().waitFor();
  await row(page, "Refused connections", /api.*db.*5432.*shop\/db/s);
  await page.getByRole("link", { name: "shop/db" }).first().click();
  await row(page, "Policies", /db.*app: web.*5432/s);
  for (const heal of heals) await heal();
});

test("5,000 services are counted, filtered and kept current", async () => {
  const page = await open("#/services?filter=bulk");
  const register = (at: number) => ({
    Service: { Verb: "set", Node: "outside", Service: { ID: `bulk-${at}`, Service: `bulk-${at}` } },
  });
  await http(
    "PUT",
    `${server}/v1/catalog/register`,
    JSON.stringify({ Node: "outside", Address: "192.0.2.1" }),
  );
  for (let at = 0; at < 5000; at += 50)
    await http(
      "PUT",
      `${server}/v1/txn`,
      JSON.stringify(Array.from({ length: 50 }, (_, each) => register(at + each))),
    );
  await see(page, "1–50 of 5,000");
  await page.reload();
  await see(page, "1–50 of 5,000");
  await page.getByRole("searchbox", { name: /Filter/ }).fill("bulk-4999");
  await row(page, "Services", "bulk-4999");
  await http("PUT", `${server}/v1/catalog/deregister`, JSON.stringify({ Node: "outside" }));
  await see(page, "No service matches.");
});

test("without servers, the page keeps its data and shows the status of its node", async () => {
  const page = await open("#/services");
  await row(page, "Services", "proxy");
  for (const host of shop.hosts) await shop.killServer(host);
  await see(page, "This node reaches no server.");
  await see(page, "Cannot update services.");
  await row(page, "Services", "proxy");
  await page.getByRole("link", { name: "Now" }).click();
  await page
    .getByRole("list", { name: "Problems" })
    .getByText(/server/i)
    .first()
    .waitFor();
  await shop.startServer(shop.h1);
  await page.getByText("Live", { exact: true }).waitFor();
});

test("behind a proxy with a prefix, tokens tell hidden from empty, and a lost process is reported", async () => {
  const { h1, lab } = shop;
  const port = "127.0.0.1:8520";
  const places = ["--run-dir", join(lab.directory, "acl-run"), "--data-dir", join(lab.directory, "acl-data")];
  const guarded = h1.start(
    heddleCommand("server", "--acl", "deny", "--http", port, "--grpc", "127.0.0.1:8522", ...places, "--json"),
  );
  await ready(guarded);
  const config = join(lab.directory, "nginx.conf");
  const site = `server { listen 127.0.0.1:8080; location /heddle/ { proxy_pass http://${port}/; } }`;
  writeFileSync(
    config,
    `daemon off; master_process off; pid ${config}.pid; events {} http { access_log off; ${site} }`,
  );
  h1.start(["nginx", "-e", "stderr", "-c", config]);
  const proxy = "http://127.0.0.1:8080/heddle";
  const { SecretID } = JSON.parse(h1.run(heddleCommand("acl", "bootstrap", ...places.slice(0, 2), "--json")));
  await waitFor("the proxy", () => http("PUT", `${proxy}/v1/kv/secret`, "1", SecretID));

  const page = await open(`${proxy}/`);
  await see(page, "No permission to read the status of the fabric.");
  await see(page, "/etc/heddle/admin.token");
  await page.getByRole("link", { name: "Keys" }).click();
  await see(page, "No key is visible here.");
  await press(page, "Enter token");
  await page.getByLabel("Secret ID").fill("wrong");
  await press(page, "Use token");
  await see(page, "This token is unknown");
  await page.getByLabel("Secret ID").fill(SecretID);
  await press(page, "Use token");
  await page.getByRole("link", { name: "secret" }).click();
  await page.getByRole("textbox").fill("2");
  await press(page, "Save");
  await see(page, "Saved as revision");

  const tenant = { name: "physics", quotas: { keyBytes: 10_000 } };
  await http("POST", `${proxy}/v1/heddle/tenants`, JSON.stringify(tenant), SecretID);
  await http("PUT", `${proxy}/v1/kv/physics/a`, "x".repeat(8500), SecretID);
  await page.getByRole("link", { name: "Tenants" }).click();
  await row(page, "Tenants", "1 problem");
  await page.getByRole("link", { name: "physics" }).first().click();
  await see(page, "heddle tenant update physics");
  await page.getByRole("link", { name: "Keys" }).click();
  await page.getByRole("link", { name: "secret" }).click();

  await press(page, "Token");
  await press(page, "Forget current token");
  await see(page, "No permission to read this key.");
  expect(await page.getByRole("textbox").count()).toBe(0);
  await guarded.killHard();
  await see(page, "This page has lost 127.0.0.1:8080");
});
