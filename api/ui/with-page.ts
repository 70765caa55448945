/**
 * Adds the web page at `/ui/` to an API. All locations are relative, so that a proxy may serve the port under a prefix.
 *
 * Cost: one comparison per request. The rest of this folder is loaded when a browser first asks for the page.
 */
import type { Clock } from "../../base/clock/index.ts";
import { type ApiHandler, type ApiRequest, empty, pathOf } from "../http/request.ts";

export function withPage(api: ApiHandler, clock: Clock): ApiHandler {
  let page: Promise<ApiHandler> | undefined;
  return (request) => {
    if (request.target.startsWith("/v1/")) return api(request);
    const path = pathOf(request.target);
    if (path === "/ui" || (path === "/" && wantsHtml(request)))
      return Promise.resolve(empty(302, { Location: "ui/", Vary: "Accept" }));
    if (!path.startsWith("/ui/")) return api(request);
    page ??= import("./serve-page.ts").then(({ servePage }) => servePage(api, clock));
    return page.then((serve) => serve(request));
  };
}

/** Probes of load balancers accept anything or name no type, and keep their status 200. */
function wantsHtml({ method, headers }: ApiRequest): boolean {
  return (method === "GET" || method === "HEAD") && /^\s*text\/html\b/i.test(String(headers["accept"] ?? ""));
}
