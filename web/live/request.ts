/** Single requests to the API, for writes and for questions that the user asks. Everything else arrives by the stream. */
import type { JsonClient } from "../../api/answers/index.ts";
import type { SourceFailure } from "../../api/index.ts";
import { type ErrorCode, FabricError, isFabricError, messageOf } from "../../base/errors/index.ts";
import { token, tokenHeaders } from "./token.ts";

export type Outcome<T> =
  | { readonly body: T; readonly failure?: undefined }
  | { readonly body?: undefined; readonly failure: SourceFailure };

const timeoutMs = 60_000;

const otherToken = { failure: { status: 0, message: "the page has another token now" } };

/** Never rejects, and returns nothing that an earlier token has read. `path` starts with `/v1/`, which lies beside the page's folder. */
export async function request<T>(method: string, path: string, init: RequestInit = {}): Promise<Outcome<T>> {
  const secret = token.peek();
  const outcome = await send<T>(method, path, init);
  return secret === token.peek() ? outcome : otherToken;
}

/** Runs a question that a command asks with the same code. Never rejects. */
export async function inquire<T>(question: (client: JsonClient) => Promise<T>): Promise<Outcome<T>> {
  const secret = token.peek();
  const json = async <Body>(method: string, path: string, sent?: unknown) => {
    const init = { headers: tokenHeaders(secret), body: sent === undefined ? null : JSON.stringify(sent) };
    const outcome = await send<Body>(method, path, init);
    if (!outcome.failure) return outcome.body;
    const { code = "API_RESPONSE", message }: SourceFailure = outcome.failure;
    throw new FabricError(code as ErrorCode, message, { details: { ...outcome.failure } });
  };
  try {
    const body = await question({ json });
    return secret === token.peek() ? { body } : otherToken;
  } catch (error) {
    return { failure: { status: 0, message: messageOf(error), ...(isFabricError(error) && error.details) } };
  }
}

async function send<T>(method: string, path: string, init: RequestInit): Promise<Outcome<T>> {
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
