/** The web page in Chromium, where a fabric meets the outside: linked datacenters, BGP sessions and the gateways of routes. */
import { afterAll, beforeAll, expect, test } from "vitest";
import { BgpRouter } from "../lab/bgp-router.ts";
import { isMarked, phone, row } from "../lab/page.ts";
import { PageServer } from "../lab/page-server.ts";
import { startAgent, startServer } from "../lab/start.ts";

let site: PageServer;

beforeAll(async () => {
  site = await PageServer.start();
});
afterAll(async () => {
  // BIRD survives its agent.
  await site?.host.runAsync(site.host.heddle("down", "--purge", "--yes", "--data-dir", site.host.dataDir));
  await site?.close();
});

test("a linked datacenter appears with its state, also on a phone", async () => {
  const far = site.lab.addHost("far", 2);
  const server = await startServer(far, {
    options: ["--datacenter", "dc2", "--default-pool", "10.200.0.0/18"],
  });
  for (const [exporter, name, importer, as] of [
    [far, "dc2", site.host, "dc1"],
    [site.host, "dc1", far, "dc2"],
  ] as const) {
    exporter.run(exporter.heddle("export", "add", "*"));
    const { token } = JSON.parse(
      exporter.run(exporter.heddle("token", "create", "--datacenter", as, "--json")),
    );
    importer.run(
      importer.heddle("link", "add", name, "--server", `${exporter.address}:8502`, "--token", token),
    );
  }
  const page = await site.open("#/datacenters", phone);
  await row(page, "Links", /dc2\s*connected/);
  await row(page, "Readers", /dc2\s*allowed/);
  await row(page, "Exports", "all services");
  await isMarked(page, "Live");
  expect(await page.evaluate("document.documentElement.scrollWidth")).toBe(360);
  await server.stop();
  await row(page, "Links", /dc2\s*(stale|unreachable)/);
});

test("BGP sessions are counted, and one that fails is listed", async () => {
  const session = `protocol bgp h1 { local as 65000; neighbor ${site.host.address} as 64512;
    connect delay time 1; ipv4 { import all; export none; }; }`;
  await BgpRouter.start(site.lab.router, { as: 65_000, statements: [session] });
  site.heddle("network", "create", "shop", "--pool", "10.95.0.0/16", "--advertise");
  site.heddle("bgp", "peer", "add", "tor", "--address", "10.77.1.1", "--as", "65000");
  site.heddle("bgp", "peer", "add", "absent", "--address", "10.77.1.99", "--as", "65000");
  const page = await site.open("#/");
  await page.getByRole("link", { name: /BGP sessions\s*1 of 2/ }).click();
  await row(page, "BGP sessions", /h1\s*absent \(10\.77\.1\.99\)/);
});

test("a route without its only gateway is marked, and its problem leads to it", async () => {
  const gateway = site.lab.addHost("h2", 1);
  const { token } = JSON.parse(site.heddle("token", "create", "--json"));
  const agent = await startAgent(gateway, { servers: [site.host], token, options: ["--no-docker"] });
  site.heddle("route", "add", "10.0.5.0/24", "--via", "h2", "--network", "shop");
  const page = await site.open("#/networks");
  const routes = page.getByRole("table", { name: "Routes" });
  await routes.locator(".state.good", { hasText: "h2" }).waitFor();
  await agent.stop();
  await routes.locator(".state.bad", { hasText: "h2: its agent is down" }).waitFor();
  await isMarked(page, "Live");
  await page.getByRole("link", { name: "Now" }).click();
  const problem = page
    .getByRole("listitem")
    .filter({ hasText: /^Route.*10\.0\.5\.0\/24/s })
    .first();
  await problem.waitFor();
  await isMarked(page, "Live");
  await problem.getByRole("link", { name: "Details" }).click();
  await routes.waitFor();
});
