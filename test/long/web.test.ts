/** The web page in Chromium, on the demo's shop: its views, questions, faults, a tenant and outages. */
import type { Browser, BrowserContextOptions, Page } from "playwright-core";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { faults } from "../demo/faults.ts";
import { Shop } from "../demo/shop.ts";
import { launchBrowser } from "../lab/browser.ts";
import { enterToken, follow, httpOn, isMarked, openPage, phone, press, row, see } from "../lab/page.ts";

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

const open = (url: string, options?: BrowserContextOptions) =>
  openPage(browser, url.startsWith("#") ? `${agent}/ui/${url}` : url, options);
const http = (method: string, url: string, body?: string) => httpOn(shop.h1, method, url, body);

async function search(page: Page, text: string): Promise<void> {
  await page.getByRole("searchbox", { name: "Search" }).fill(text);
  await page.keyboard.press("Enter");
}

/** Returns the labels that a phone shows in the rows of a table. */
const labelsOf = (page: Page, table: string) =>
  page.evaluate(`[...document.querySelectorAll('table[aria-label="${table}"] tbody tr:first-child td')]
    .filter((cell) => cell.checkVisibility() && getComputedStyle(cell, "::before").content !== "none")
    .map((cell) => cell.dataset.title)`);

test("a healthy fabric says so, and every view fits a phone", async () => {
  const page = await open(agent, phone);
  await see(page, "The fabric is healthy");
  const contents = {
    Services: "proxy",
    Nodes: "h3",
    Networks: "10.90.0.0/22",
    Flows: "cache",
    Keys: "shop/",
    Tenants: "physics",
    Datacenters: "reads no other",
  };
  for (const [name, text] of Object.entries(contents)) {
    await page.getByRole("navigation").getByRole("link", { name }).click();
    await page.getByRole("heading", { name, level: 1 }).waitFor();
    await page.getByRole("main").getByText(text).filter({ visible: true }).first().waitFor();
    expect(await page.evaluate("document.documentElement.scrollWidth"), name).toBe(360);
    await isMarked(page, "Live");
  }
});

test("the keyboard alone explains a name, an address and a key, and runs a trace", async () => {
  const page = await open("#/trace");
  await see(page, "Live");
  const type = async (...texts: readonly string[]) => {
    for (const text of texts)
      await (/^(Tab|Enter|\/)$/.test(text) ? page.keyboard.press(text) : page.keyboard.type(text));
  };
  await type("Tab", "Enter", "Tab", "api-1", "Tab", "db-1:5432", "Enter");
  await see(page, /^api-1 .* → db-1 /);
  await row(page, "Hops", /passed.*probe/);
  await page.getByRole("main").focus();
  await type("/", "db", "Enter");
  await row(page, "Candidates", /db-1.*in the answer/);
  await type("Tab", "/", `${shop.workloads.get("cache-1")?.address}:6379`, "Enter");
  await see(page, "is container cache-1 on h2");
  await type("Tab", "/", "shop/ba", "Enter");
  await row(page, "Keys", "shop/banner");
});

test("the page of a server says that it cannot trace", async () => {
  const page = await open(`${server}/ui/#/trace?from=a&to=b`);
  await enterToken(page, shop.adminToken);
  await see(page, "heddle trace a b");
});

test("a trace finds the policy that the command finds, and outlasts the back button and a reload", async () => {
  const page = await open("#/trace?from=web-2&to=db-1:5432");
  await press(page, "Trace");
  const { stdout } = await shop.h1.runAsync(shop.h1.heddle("trace", "web-2", "db-1:5432"));
  const [verdict = "none"] = /Broken at policy on \w+/.exec(stdout) ?? [];
  await see(page, verdict);
  await page.getByRole("table", { name: "Hops" }).getByRole("link").first().click();
  await see(page, "Trace to it");
  await page.goBack();
  await see(page, verdict);
  await page.reload();
  await see(page, verdict);
  await see(page, /Asked .* ago/);
  await isMarked(page, "Snapshot");
});

test("the answer of DNS has its time, and each search asks again", async () => {
  const page = await open("#/services/web");
  await follow(page, "Explain its name");
  await search(page, "web.service.consul");
  await row(page, "Candidates", /web-2.*in the answer/);
  await isMarked(page, "Snapshot");
  const heal = await faults["check"]?.inject(shop);
  onTestFinished(() => void heal?.());
  await expect
    .poll(() => http("GET", `${agent}/v1/heddle/explain?name=web.service.consul`))
    .toContain('"verdict":"critical"');
  await search(page, "web.service.consul");
  await row(page, "Candidates", /web-2.*a check is critical/);
});

test("a route appears with its networks and in the search, and a phone labels its columns", async () => {
  shop.heddle("route", "add", "10.0.5.0/24", "--via", "h2", "--network", "shop");
  onTestFinished(() => void shop.heddle("route", "rm", "10.0.5.0/24"));
  await http("PUT", `${agent}/v1/catalog/register`, '{"Node": "erp", "Address": "10.0.5.9"}');
  const page = await open("#/networks", phone);
  await row(page, "Routes", /10\.0\.5\.0\/24\s*h2.*shop/);
  for (const [address, verdict] of [
    ["10.0.5.9", "10.0.5.9 is the external node erp, in the range of the route 10.0.5.0/24"],
    ["10.0.5.7", "10.0.5.7 is outside of the fabric, in the range of the route 10.0.5.0/24"],
  ] as const) {
    await search(page, address);
    await see(page, verdict);
    expect(shop.heddle("ipam", "who", address)).toContain(verdict);
  }
  await follow(page, "10.0.5.0/24");
  await row(page, "Routes", "h2");
  await search(page, "shop");
  await page.getByRole("table", { name: "Networks" }).getByRole("link").first().click();
  await row(page, "Policies", "db");
  await row(page, "Routes", "h2");
  expect(await labelsOf(page, "Routes")).toEqual(["Gateways", "Networks", "Nodes without a gateway"]);
  expect(await labelsOf(page, "Policies")).toEqual(["Selects", "Allows in", "Allows out"]);
});

test("an audit policy leads to the flows that it would refuse", async () => {
  shop.admit("cache", ["web"], "audit");
  onTestFinished(() => void shop.heddle("policy", "rm", "shop/cache"));
  const page = await open("#/networks/shop");
  await row(page, "Policies", /cache.*audit mode/s);
  await follow(page, "What it would refuse");
  await row(page, "Flows", /would refuse.*api.*cache.*audit policy shop\/cache/s);
});

test("a tenant sees its quotas, pools, containers, flows and traces, and no link leads to a refusal", async () => {
  const page = await open("#/");
  await enterToken(page, shop.tenantToken);
  const isOwnView = async () => {
    await isMarked(page, /Live|Snapshot/);
    expect(await page.getByRole("main").innerText()).not.toMatch(/shop|web-|No permission|not observed/);
  };
  await row(page, "Quotas", /bytes of keys.*1 MiB/s);
  await isOwnView();
  expect(await page.getByRole("navigation").innerText()).not.toMatch(/Nodes|Tenants/);
  await follow(page, "Networks");
  await row(page, "Networks", /physics\s*10\.92\.0\.0\/22\s*< 1 %\s*2/);
  await isOwnView();
  await follow(page, "physics");
  await row(page, "Containers", /results-1\s*h2/);
  await isOwnView();
  await follow(page, "physics-results");
  await row(page, "Instances", "passing");
  expect(await page.getByText("Explain its name").count()).toBe(0);
  await follow(page, "h2");
  await row(page, "Services", "physics-results");
  await isOwnView();
  await search(page, "physics-results");
  await row(page, "Services", "physics-results");
  await isOwnView();
  await follow(page, "Flows");
  await row(page, "Flows", /allowed.*notebook.*results.*5432/s);
  await isOwnView();
  await follow(page, "Trace");
  for (const [to, verdict] of [
    ["192.0.2.1:80", "No verdict"],
    ["results-1:5432", /The connection (works|opens)/],
  ] as const) {
    await page.getByLabel("From").fill("notebook-1");
    await page.getByLabel("To", { exact: true }).fill(to);
    await press(page, "Trace");
    await see(page, verdict);
    await isOwnView();
  }
});

test("an agent's page says that a tenant's token is revoked, and offers no view of the operator", async () => {
  const rights = {
    TemplatedPolicies: [{ TemplateName: "builtin/tenant", TemplateVariables: { Name: "physics" } }],
  };
  const { AccessorID, SecretID } = JSON.parse(
    await http("PUT", `${agent}/v1/acl/token`, JSON.stringify(rights)),
  );
  const page = await open("#/services");
  await enterToken(page, SecretID);
  await row(page, "Services", "physics-results");
  await http("DELETE", `${agent}/v1/acl/token/${AccessorID}`);
  await isMarked(page, "Token ended");
  expect(await page.locator("body").innerText()).not.toMatch(/physics|Tenants/);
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

test("without its store, nothing on the page is green, and lists are marked as old", async () => {
  const page = await open("#/");
  await page.locator(".figures .state.good").first().waitFor();
  const resume = shop.pauseStore();
  onTestFinished(resume);
  await isMarked(page, "No store");
  await see(page, "shows their last known state");
  expect(await page.locator(".figures .state.good").count()).toBe(0);
  await follow(page, "Services");
  await page.locator(".loaded[data-standing=old]").getByText("proxy").waitFor();
  resume();
  await isMarked(page, "Live");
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
