/**
 * Answers the requests below `/ui/`: the page's files, which need no token, and its event stream. Files are read for
 * each request and never kept.
 *
 * The Content-Security-Policy allows no inline script or style, no other origin and no frame around the page. Trusted
 * Types without a policy make the browser refuse every assignment of HTML text.
 */
import { execFile } from "node:child_process";
import { hash } from "node:crypto";
import { readFile } from "node:fs/promises";
import { extname, join } from "node:path";
import { promisify } from "node:util";
import type { Clock } from "../../base/clock/index.ts";
import { messageOf } from "../../base/errors/index.ts";
import { ownFile } from "../../base/files/index.ts";
import {
  type ApiHandler,
  type ApiRequest,
  type ApiResponse,
  empty,
  pathOf,
  plainText,
} from "../http/request.ts";
import { pageStreams } from "./page-stream.ts";

const mediaTypes = new Map([
  ["index.html", "text/html; charset=utf-8"],
  ["page.js", "text/javascript; charset=utf-8"],
  ["page.css", "text/css; charset=utf-8"],
  ["icon.svg", "image/svg+xml"],
]);

const fileHeaders = {
  "Content-Security-Policy": [
    "default-src 'none'",
    "script-src 'self'",
    "style-src 'self'",
    "img-src 'self'",
    "connect-src 'self'",
    "base-uri 'none'",
    "form-action 'none'",
    "frame-ancestors 'none'",
    "require-trusted-types-for 'script'",
    "trusted-types 'none'",
  ].join("; "),
  "X-Content-Type-Options": "nosniff",
  "Referrer-Policy": "same-origin",
  "Cache-Control": "no-cache",
};

export function servePage(api: ApiHandler, clock: Clock): ApiHandler {
  const openStream = pageStreams(api, clock);
  return async (request) => {
    if (request.method !== "GET" && request.method !== "HEAD")
      return plainText(405, `method ${request.method} not allowed`, { Allow: "GET,HEAD" });
    const name = pathOf(request.target).slice("/ui/".length) || "index.html";
    return name === "events" ? openStream(request) : fileResponse(name, request);
  };
}

async function fileResponse(name: string, { headers }: ApiRequest): Promise<ApiResponse> {
  const type = mediaTypes.get(name);
  if (!type) return plainText(404, "Invalid URL path: the web page is at /ui/");
  try {
    const body = await readPageFile(name);
    const all = { ...fileHeaders, "Content-Type": type, ETag: `"${hash("sha256", body, "base64url")}"` };
    return headers["if-none-match"] === all.ETag ? empty(304, all) : { status: 200, headers: all, body };
  } catch (error) {
    return plainText(500, `read the web page: ${messageOf(error)}; restart Heddle, or install it again`);
  }
}

/** Requests that arrive during a build share it. */
let building: Promise<Readonly<Record<string, string>>> | undefined;

/** A bundle contains the built page. A process that runs from the sources builds it, in a process that ends again. */
async function readPageFile(name: string): Promise<string> {
  if (extname(import.meta.filename) !== ".ts")
    return readFile(ownFile(import.meta.dirname, `ui/${name}`), "utf8");
  building ??= promisify(execFile)(process.execPath, [join(import.meta.dirname, "../../cli/bundle/page.ts")])
    .then(({ stdout }) => JSON.parse(stdout))
    .finally(() => {
      building = undefined;
    });
  return (await building)[name] ?? "";
}
