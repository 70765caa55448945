/** Passes a client's request on to the Consul agent of this host, with the client's own token. */
import { type ApiHandler, type ApiRequest, plainText, secretOfRequest } from "../../../api/index.ts";
import { isFabricError } from "../../../base/errors/index.ts";
import { parseJson } from "../../../base/text/index.ts";
import type { LocalConsul } from "../host/local-consul.ts";
import { consulMoveLimits } from "../limits.ts";
import { guardName, via } from "../messages.ts";

/** They describe one connection (RFC 9110 section 7.6.1), or the listener sets them itself. */
const ofConnection = /^(?:connection|keep-alive|te|transfer-encoding|upgrade|expect|content-length|date)$/i;

/** After the way back, a guard holds the lock of a session that Consul lacks. The release of that session then ends the guard's hold. */
async function withGuard(api: LocalConsul, request: ApiRequest): Promise<string> {
  const { method, target } = request;
  const [, path = "", session] = /^(\/v1\/kv\/[^?]*)\?(?:.*&)?release=([\w-]+)/.exec(target) ?? [];
  if (method !== "PUT" || !session) return target;
  const first = async (list: string) => {
    const { text } = await api.request("GET", `${list}?consistent`, undefined, secretOfRequest(request));
    return Object(Object(parseJson(text))[0]);
  };
  const { Session: holder = session } = await first(path);
  const isGuard =
    holder !== session && (await first(`/v1/session/info/${holder}`)).Name === guardName(session);
  return isGuard ? target.replace(`release=${session}`, `release=${holder}`) : target;
}

export function passToConsul(consul: () => LocalConsul): ApiHandler {
  return async (request) => {
    const { method, upload, body, remote: client } = request;
    const headers = Object.fromEntries(
      Object.entries(request.headers).filter(([name]) => !ofConnection.test(name)),
    ) as Record<string, string>;
    // A write goes on without its client, so that a switch can wait for its end.
    const isRead = method === "GET" || method === "HEAD";
    const end = isRead ? { signal: request.signal } : { timeoutMs: consulMoveLimits.consulTimeoutMs };
    const content = upload ?? (body.length > 0 ? body : undefined);
    try {
      const api = consul();
      const path = await withGuard(api, request);
      const response = await api.pass({ method, path, headers, body: content, client, ...end });
      const { statusCode: status = 500, rawHeaders } = response;
      const kept: Record<string, string> = { Via: via };
      for (let at = 0; at < rawHeaders.length; at += 2) {
        const [name = "", value = ""] = rawHeaders.slice(at, at + 2);
        if (!ofConnection.test(name)) kept[name] = name in kept ? `${kept[name]}, ${value}` : value;
      }
      const isEndless = isRead && /^\/v1\/(?:agent\/(?:monitor|metrics\/stream)|snapshot)\b/.test(path);
      return { status, headers: kept, body: isEndless ? response : await api.bodyOf(response) };
    } catch (error) {
      if (!isFabricError(error)) throw error;
      request.signal?.throwIfAborted();
      return plainText(500, `No cluster leader: ${error.message}`);
    }
  };
}
