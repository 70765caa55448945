/** Requests to a port on loopback: programs may use any configured name, browsers only pages of this host. */
import { expect, test } from "vitest";
import { guardedApi } from "../../test/fixtures/guarded-api.ts";
import { guardHost, guardPosts } from "./host-guard.ts";
import { plainText } from "./request.ts";

const guarded = guardHost(async () => plainText(200, "served"), ["N1", "n1.example.org"]);

async function statusOf(headers: Readonly<Record<string, string>>): Promise<number> {
  const { status } = await guarded({ method: "GET", target: "/v1/kv/a", headers, body: new Uint8Array(0) });
  return status;
}

test.each([
  ["no Host, as in HTTP/1.0", {}],
  ["an address", { host: "127.0.0.1:8500" }],
  ["an address of IPv6", { host: "[::1]:8500" }],
  ["an address without port", { host: "[::1]" }],
  ["another address, as of a port forwarding", { host: "192.0.2.7:80" }],
  ["localhost", { host: "localhost:8500" }],
  ["a name below localhost", { host: "heddle.localhost" }],
  ["the node's name", { host: "n1:8500" }],
  ["a name of ours in another case, with a dot", { host: "N1.Example.org.:8500" }],
  [
    "a page of this port",
    { host: "127.0.0.1:8500", origin: "http://127.0.0.1:8500", "sec-fetch-site": "same-origin" },
  ],
  [
    "a page of another port of this host",
    { host: "localhost:8500", origin: "http://localhost:5173", "sec-fetch-site": "same-site" },
  ],
  [
    "a page of a name of ours",
    { host: "127.0.0.1:8500", origin: "https://n1.example.org", "sec-fetch-site": "cross-site" },
  ],
  ["an address typed into a browser", { host: "127.0.0.1:8500", "sec-fetch-site": "none" }],
])("%s is served", async (_, headers) => {
  expect(await statusOf(headers)).toBe(200);
});

test("a request is judged by its own headers, whatever came before it", async () => {
  const host = "127.0.0.1:8500";
  const foreign = { host: "rebound.example.com" };
  const requests = [
    { host },
    { host, origin: "https://example.com" },
    { host, "sec-fetch-site": "cross-site" },
    foreign,
    foreign,
  ];
  const statuses = [];
  for (const headers of requests) statuses.push(await statusOf(headers));
  expect(statuses).toEqual([200, 403, 403, 403, 403]);
});

test.each([
  ["a name that was rebound", { host: "evil.example:8500" }],
  ["a name that begins as an address", { host: "127.0.0.1.evil.example" }],
  ["a name that ends as one of ours", { host: "notlocalhost" }],
  ["the unspecified address", { host: "0.0.0.0:8500" }],
  ["the unspecified address of IPv6", { host: "[::]:8500" }],
  ["the unspecified address, mapped to IPv6", { host: "[::ffff:0:0]:8500" }],
  ["nonsense", { host: "[::1" }],
  ["a page of another site", { host: "127.0.0.1:8500", origin: "https://evil.example" }],
  ["a page at an address elsewhere", { host: "127.0.0.1:8500", origin: "http://192.0.2.66" }],
  ["a page without a site", { host: "127.0.0.1:8500", origin: "null" }],
  ["a picture on another site's page", { host: "127.0.0.1:8500", "sec-fetch-site": "cross-site" }],
])("%s is rejected", async (_, headers) => {
  expect(await statusOf(headers)).toBe(403);
});

test.each([
  [200, { "user-agent": "python-requests/2.31" }],
  [200, { "user-agent": "node", "sec-fetch-mode": "cors" }],
  [200, { "user-agent": "Mozilla/5.0 (Linux) PowerShell/7.4" }],
  [403, { "user-agent": "Mozilla/5.0 (X11; Linux x86_64) Gecko/20100101 Firefox/128.0" }],
  [403, { referer: "http://other.example/" }],
  [403, { "sec-fetch-site": "same-site" }],
])("a GET or HEAD that writes returns %d with %j", async (status, headers) => {
  const { handle, root } = await guardedApi();
  for (const [method, path] of [
    ["HEAD", "check/fail"],
    ["GET", "service/deregister"],
  ] as const) {
    const target = `/v1/agent/${path}/web?token=${root}`;
    expect(await handle({ method, target, headers, body: new Uint8Array(0) })).toMatchObject({ status });
  }
});

test.each([
  [200, "/ui/", "document"],
  [200, "/", "document"],
  [403, "/ui/", "iframe"],
  [403, "/ui/events", "document"],
  [403, "/v1/kv/a", "document"],
])("a link on another site gets %d for %s as a %s", async (status, target, destination) => {
  const headers = { host: "127.0.0.1:8500", "sec-fetch-site": "cross-site", "sec-fetch-dest": destination };
  expect(await guarded({ method: "GET", target, headers, body: new Uint8Array(0) })).toMatchObject({
    status,
  });
});

test.each([
  [200, {}],
  [200, { origin: "https://n1.example.org" }],
  [200, { origin: "https://proxy.example.org", "sec-fetch-site": "same-origin" }],
  [200, { origin: "http://proxy.example.org", "x-forwarded-host": "proxy.example.org" }],
  [403, { origin: "https://other.example.org", "sec-fetch-site": "same-site" }],
  [403, { origin: "null" }],
])("a port with unknown names returns %d for a POST with %j", async (status, own) => {
  const open = guardPosts(async () => plainText(200, "served"));
  const request = {
    target: "/v1/heddle/networks",
    headers: { host: "n1.example.org", ...own },
    body: new Uint8Array(0),
  };
  expect(await open({ ...request, method: "POST" })).toMatchObject({ status });
  expect(await open({ ...request, method: "GET" })).toMatchObject({ status: 200 });
});
