/** Single requests to the API, for writes and for questions that the user asks. Everything else arrives by the stream. */
import type { SourceFailure } from "../../api/index.ts";
import { tokenHeaders } from "./token.ts";

export type Outcome<T> =
  | { readonly body: T; readonly failure?: undefined }
  | { readonly body?: undefined; readonly failure: SourceFailure };

const timeoutMs = 60_000;

/** Never rejects. `path` starts with `/v1/`, which lies beside the page's folder. */
export async function request<T>(method: string, path: string, init: RequestInit = {}): Promise<Outcome<T>> {
  try {
    const signal = AbortSignal.timeout(timeoutMs);
    const response = await fetch(`..${path}`, {
      method,
      headers: tokenHeaders(),
      signal,
      cache: "no-store",
      ...init,
    });
    return response.ok ? { body: await response.json() } : { failure: await failureOf(response) };
  } catch {
    const doubt = method === "PUT" || method === "DELETE" ? "; the change may have been applied" : "";
    return { failure: { status: 0, message: `no response from ${location.host}${doubt}` } };
  }
}

export async function failureOf(response: Response): Promise<SourceFailure> {
  const { status, statusText, headers } = response;
  const type = headers.get("Content-Type") ?? "";
  const fallback = `status ${status} ${statusText}`.trim();
  if (type.startsWith("text/plain")) return { status, message: await response.text() };
  // The error page of a proxy is of no use as text.
  if (!type.startsWith("application/json")) return { status, message: fallback };
  const { code, message = fallback } = await response.json();
  return { status, code, message };
}
