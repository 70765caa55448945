/** The web page's lists in Chromium: they stay current or say otherwise, and keep the user's place. */
import { afterAll, beforeAll, expect, test } from "vitest";
import { follow, holdRequests, isMarked, press, row, see } from "../lab/page.ts";
import { PageServer } from "../lab/page-server.ts";

let site: PageServer;

beforeAll(async () => {
  site = await PageServer.start();
});
afterAll(() => site?.close());

test("a hidden tab closes its stream, and catches up", async () => {
  await site.http("PUT", "agent/service/register", JSON.stringify({ Name: "proxy" }));
  const page = await site.open("#/services");
  await row(page, "Services", "proxy");
  const hide = (isHidden: boolean) =>
    page.evaluate(`Object.defineProperty(document, "hidden", { value: ${isHidden}, configurable: true });
      document.dispatchEvent(new Event("visibilitychange"))`);
  await Promise.all([
    page.waitForEvent("requestfailed", (request) => request.url().includes("/events")),
    hide(true),
  ]);
  await site.http("PUT", "agent/service/register", JSON.stringify({ Name: "meanwhile" }));
  await Promise.all([page.waitForRequest(/events.*since/), hide(false)]);
  await row(page, "Services", "meanwhile");
});

test("with a slow server, a list from an earlier visit is not live until it is confirmed", async () => {
  const page = await site.open("#/services");
  await row(page, "Services", "proxy");
  await follow(page, "Keys");
  await see(page, "No keys here yet.");
  const release = await holdRequests(page, /\/events\?/);
  await page.goBack();
  await page.locator(".loaded[data-standing=updating]").getByText("proxy").waitFor();
  await isMarked(page, "Updating");
  release();
  await isMarked(page, "Live");
});

test("5,000 services are counted, filtered and kept current, and Back and a reload keep order, page and position", async () => {
  const page = await site.open("#/services?filter=bulk");
  const register = (at: number) => ({
    Service: { Verb: "set", Node: "outside", Service: { ID: `bulk-${at}`, Service: `bulk-${at}` } },
  });
  await site.http("PUT", "catalog/register", JSON.stringify({ Node: "outside", Address: "192.0.2.1" }));
  for (let at = 0; at < 5000; at += 50)
    await site.http(
      "PUT",
      "txn",
      JSON.stringify(Array.from({ length: 50 }, (_, each) => register(at + each))),
    );
  await see(page, "1–50 of 5,000");
  await page.reload();
  await see(page, "1–50 of 5,000");

  await press(page, "Service");
  await press(page, "Service");
  for (let turn = 0; turn < 3; turn++) await press(page, "Next");
  const link = page.getByRole("link", { name: "bulk-4820" });
  await link.scrollIntoViewIfNeeded();
  const scrolled = await page.evaluate("scrollY");
  expect(scrolled).toBeGreaterThan(0);
  await link.click();
  await row(page, "Instances", "bulk-4820");
  for (const comeBack of [() => page.goBack(), () => page.reload()]) {
    await comeBack();
    await see(page, "151–200 of 5,000");
    await link.waitFor();
    await expect.poll(() => page.evaluate("scrollY")).toBe(scrolled);
  }

  await page.getByRole("searchbox", { name: /Filter/ }).fill("bulk-4");
  await see(page, "1–50 of 1,111");
  await page.getByRole("searchbox", { name: /Filter/ }).fill("bulk-4999");
  await row(page, "Services", "bulk-4999");
  await site.http("PUT", "catalog/deregister", JSON.stringify({ Node: "outside" }));
  await see(page, "No service matches.");
});
