/**
 * Protects a port on loopback, where every client is trusted, from web pages of other sites. A browser on this host
 * connects on behalf of any page. The page may use a name of its own that DNS suddenly resolves to 127.0.0.1 (DNS
 * rebinding). It may also send a request to this port directly: it cannot read the response, but the request has been
 * executed by then.
 *
 * `Host` must therefore be an address (which cannot be rebound), localhost, or a configured name of this process. A
 * request with a browser's origin headers must come from a page of this host. Other programs send neither `Origin`
 * nor `Sec-Fetch-Site`, and use configured names. Any site may link to the web page, which changes nothing when it opens.
 *
 * Browsers send `Sec-Fetch-Site` over plain HTTP only to loopback addresses and localhost, and no `Origin` for an image.
 * The unspecified address, which also reaches loopback, is therefore refused, and so are browsers on a GET that writes.
 *
 * Sources: RFC 9110 section 7.2 (Host), RFC 6761 section 6.3 (localhost), Fetch (Origin), Fetch Metadata.
 */
import { isIP } from "node:net";
import { isLoopback, parseIp } from "../../base/addr/index.ts";
import { FabricError } from "../../base/errors/index.ts";
import { httpStatusOf } from "./error-status.ts";
import { type ApiHandler, type ApiRequest, pathOf, plainText } from "./request.ts";

/** Matches the addresses 0.0.0.0, `::` and `::ffff:0:0`. */
const unspecified = /^(?:[0:]+:ffff:0+[:.])?[0:.]+$/i;

/** `names`: allowed host names besides addresses and localhost, case-insensitive. */
export function guardHost(handle: ApiHandler, names: readonly string[]): ApiHandler {
  const known = new Set(names.map((name) => name.toLowerCase()));
  // Nearly all requests name the same host, and come from no page.
  let allowedHost: unknown;
  return guarded(handle, (request) => {
    const { host, origin, "sec-fetch-site": site } = request.headers;
    if (host === allowedHost && origin === undefined && site === undefined) return undefined;
    const refusal = refusalOf(request, known);
    if (!refusal) allowedHost = host;
    return refusal;
  });
}

/**
 * For a port whose names are unknown. POST is the only writing method that a page may send to another origin without
 * asking first (CORS), so it must come from a page of this port. A proxy may have replaced `Host`.
 */
export function guardPosts(handle: ApiHandler): ApiHandler {
  return guarded(handle, ({ method, headers }) => {
    if (method !== "POST") return undefined;
    const { origin, host, "x-forwarded-host": proxy, "sec-fetch-site": site } = headers;
    if (origin === undefined || site === "same-origin") return undefined;
    const authority = authorityOf(String(origin));
    return authority !== "" && (authority === host || authority === proxy) ? undefined : foreignPage(origin);
  });
}

function guarded(
  handle: ApiHandler,
  findRefusal: (request: ApiRequest) => FabricError | undefined,
): ApiHandler {
  return (request) => {
    const refusal = findRefusal(request);
    if (!refusal) return handle(request);
    return Promise.resolve(plainText(httpStatusOf(refusal), refusal.message));
  };
}

/** For routes that write on GET, which any page can request as an image. @throws API_HOST_REFUSED */
export function assertNoBrowser({ headers }: Pick<ApiRequest, "headers">): void {
  const agent = String(headers["user-agent"] ?? "");
  const isBrowser =
    ["origin", "referer", "sec-fetch-site", "sec-fetch-dest"].some((name) => headers[name] !== undefined) ||
    (agent.startsWith("Mozilla/") && !agent.includes("PowerShell/"));
  if (isBrowser) throw new FabricError("API_HOST_REFUSED", "A browser may not write with GET; use PUT");
}

function refusalOf(request: ApiRequest, names: ReadonlySet<string>): FabricError | undefined {
  const { host, origin, "sec-fetch-site": site } = request.headers;
  if (typeof host === "string" && host !== "" && !isOurs(hostname(host), names)) {
    return new FabricError(
      "API_HOST_REFUSED",
      `Host name ${JSON.stringify(host)} is not allowed; use an address such as 127.0.0.1, or allow the name with --http-host`,
      { details: { host } },
    );
  }
  const isForeign = origin === undefined ? site === "cross-site" : !isHere(String(origin), host, names);
  return isForeign && !opensPage(request) ? foreignPage(origin) : undefined;
}

function opensPage({ method, target, headers }: ApiRequest): boolean {
  const isLink = method === "GET" && headers["sec-fetch-dest"] === "document";
  return isLink && ["/", "/ui", "/ui/"].includes(pathOf(target));
}

function foreignPage(origin: unknown): FabricError {
  return new FabricError(
    "API_HOST_REFUSED",
    `A web page of ${origin === undefined ? "another site" : JSON.stringify(origin)} sent the request, which is not allowed; allow its host with --http-host`,
    { details: { origin: String(origin ?? "") } },
  );
}

/** Whether the origin is a page of this host or of the port itself. Other addresses are as foreign as other names. */
function isHere(origin: string, host: unknown, names: ReadonlySet<string>): boolean {
  const authority = authorityOf(origin);
  if (authority !== "" && authority === host) return true;
  const name = hostname(authority);
  return isIP(name) === 0 ? isOurs(name, names) : isLoopback(parseIp(name));
}

function authorityOf(origin: string): string {
  return /^https?:\/\/([^/]+)$/.exec(origin)?.[1] ?? "";
}

function isOurs(name: string, names: ReadonlySet<string>): boolean {
  if (names.has(name)) return true;
  return isIP(name) === 0 ? name === "localhost" || name.endsWith(".localhost") : !unspecified.test(name);
}

/** Removes port, brackets and trailing dot, and converts to lower case. */
function hostname(authority: string): string {
  const bracketed = /^\[([^\]]*)\](?::\d*)?$/.exec(authority)?.[1];
  return bracketed ?? authority.replace(/:\d*$/, "").replace(/\.$/, "").toLowerCase();
}
