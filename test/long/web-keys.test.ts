/** The web page's editor of keys in Chromium: no typed text is lost, and no notice outlasts its truth. */
import { afterAll, beforeAll, expect, test } from "vitest";
import { follow, holdRequests, isMarked, phone, press, row, see } from "../lab/page.ts";
import { PageServer } from "../lab/page-server.ts";

let site: PageServer;

beforeAll(async () => {
  site = await PageServer.start();
});
afterAll(() => site?.close());

test("editing a key keeps its flags and line endings, and never overwrites another change unasked", async () => {
  const url = "kv/shop/a%20b%3F%25/motd";
  await site.http("PUT", "heddle/history-rules/shop/");
  await site.http("PUT", `${url}?flags=7`, "one\r\n");
  const page = await site.open("#/keys/shop/");
  await page.getByRole("link", { name: "a b?%/" }).click();
  await page.getByRole("link", { name: "motd" }).click();
  await page.getByRole("textbox").fill("mine\n");
  await site.http("PUT", `${url}?flags=7`, "<img src=x onerror=alert(1)>");
  await see(page, "Someone else changed this key");
  await see(page, "<img src=x onerror=alert(1)>");
  expect(await page.getByRole("button", { name: "Save" }).isDisabled()).toBe(true);
  await press(page, "Overwrite it with my value");
  await see(page, "Saved as revision");
  expect(JSON.parse(await site.http("GET", url))).toMatchObject([{ Flags: 7, Value: btoa("mine\r\n") }]);

  await row(page, "History", /mine\s*current/);
  await page.getByRole("row", { name: /one/ }).last().getByRole("button", { name: "Restore" }).click();
  await press(page, "Save");
  await row(page, "History", /one\s*current/);
  await press(page, "Delete");
  await press(page, "Delete it");
  await see(page, "This key does not exist");
});

test("a binary value is created from a file, and edited as Base64", async () => {
  const page = await site.open("#/keys/blob");
  const file = { name: "blob", mimeType: "application/octet-stream", buffer: Buffer.from([0, 255, 13]) };
  await page.getByLabel("Load a file").setInputFiles(file);
  await see(page, "binary, as Base64");
  await press(page, "Save");
  await see(page, "3 bytes");
  expect(await page.getByRole("textbox").inputValue()).toBe("AP8N");
  await page.getByRole("textbox").fill("backend web");
  await press(page, "Save");
  await see(page, "not valid Base64");
  expect(JSON.parse(await site.http("GET", "kv/blob"))).toMatchObject([{ Value: "AP8N" }]);
});

test("a file replaces typed text only with a yes", async () => {
  const page = await site.open("#/keys/typed");
  await page.getByRole("textbox").fill("mine");
  page.removeAllListeners("dialog");
  const question = page.waitForEvent("dialog");
  const file = { name: "other", mimeType: "text/plain", buffer: Buffer.from("other") };
  const chosen = page.getByLabel("Load a file").setInputFiles(file);
  await (await question).dismiss();
  await chosen;
  expect(await page.getByRole("textbox").inputValue()).toBe("mine");
});

test("with a slow server, text that is typed during and after a save stays", async () => {
  const page = await site.open("#/keys/slow");
  const box = page.getByRole("textbox");
  await box.fill("one");
  await page.getByRole("button", { name: "Save" }).click({ trial: true });
  const releaseWrite = await holdRequests(page, /\/v1\/heddle\/kv\//);
  const releaseStream = await holdRequests(page, /\/events\?/);
  await page.keyboard.press("Control+Enter");
  await see(page, "Saving…");
  await page.keyboard.type(" two");
  releaseWrite();
  await see(page, "3 bytes");
  expect(await box.inputValue()).toBe("one two");
  await page.keyboard.press("Control+Enter");
  await see(page, "Saved as revision");
  await page.keyboard.type(" three");
  releaseStream();
  await page.keyboard.press("Control+Enter");
  await see(page, "13 bytes");
  expect(await page.getByText("Someone else").count()).toBe(0);
  expect(await site.http("GET", "kv/slow?raw")).toBe("one two three");
});

test("a save whose response is lost counts as one's own", async () => {
  const page = await site.open("#/keys/lost");
  await page.route(/\/v1\/heddle\/kv\//, (route) => route.abort());
  await page.getByRole("textbox").fill("mine");
  await press(page, "Save");
  await see(page, "the change may have been applied");
  await site.http("PUT", "kv/lost", "mine");
  await see(page, "Saved as revision");
  expect(await page.getByText(/Someone else|may have been applied/).count()).toBe(0);
});

test("the notice of a save or a deletion ends with another client's change", async () => {
  const page = await site.open("#/keys/shared");
  await press(page, "Save");
  await see(page, "Saved as revision");
  await site.http("PUT", "kv/shared", "other");
  await see(page, "5 bytes");
  expect(await page.getByText("Saved as revision").count()).toBe(0);
  await press(page, "Delete");
  await press(page, "Delete it");
  await see(page, "The key is deleted");
  await site.http("PUT", "kv/shared", "back");
  await see(page, "4 bytes");
  expect(await page.getByText("The key is deleted").count()).toBe(0);
});

test("the draft of a new key is listed, and outlasts a reload", async () => {
  const page = await site.open("#/keys/new/draft", phone);
  await page.getByRole("textbox").fill("typed");
  await follow(page, "Keys");
  await page.reload();
  await see(page, "Unsaved changes:");
  await follow(page, "new/draft");
  expect(await page.getByRole("textbox").inputValue()).toBe("typed");
  await press(page, "Discard changes");
  expect(await page.evaluate("JSON.stringify(sessionStorage)")).not.toContain("typed");
});

test("a key that a set owns, or that a browser cannot name, says so and takes no change", async () => {
  site.host.run(site.host.heddle("apply", "-", "--yes"), { input: "set: base\nkeys: { owned: one }" });
  for (const [key, text] of [
    ["owned", "The set base owns this key."],
    ["..", "A browser cannot write a key of this name."],
  ] as const) {
    const page = await site.open(`#/keys/${key}`);
    await see(page, text);
    await isMarked(page, "Live");
    expect(await page.getByRole("textbox").isEditable()).toBe(false);
    for (const name of ["Save", "Delete"])
      expect(await page.getByRole("button", { name }).isDisabled()).toBe(true);
  }
});

test("text with mixed line endings is edited as text, and keeps them", async () => {
  await site.http("PUT", "kv/mixed", "a\r\nb\n");
  const page = await site.open("#/keys/mixed");
  await page.getByRole("textbox").press("Control+End");
  await page.keyboard.type("c");
  await press(page, "Save");
  await see(page, "Saved as revision");
  expect(await site.http("GET", "kv/mixed?raw")).toBe("a\r\nb\nc");
});
