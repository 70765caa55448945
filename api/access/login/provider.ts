/** Requests to an identity provider, limited in time and size. Redirects are not followed. */
import { X509Certificate } from "node:crypto";
import type * as z from "zod";
import { FabricError } from "../../../base/errors/index.ts";
import { HttpTimeout, sendRequest } from "../../../base/http/index.ts";
import { readAtMost } from "../../../base/text/index.ts";
import type { BodyFields } from "../../http/body-fields.ts";
import { invalidMethod, loginLimits } from "./verifier.ts";

export interface Provider {
  readonly url: string;
  /** PEM. Default: the authorities of the host. */
  readonly ca?: string;
  readonly bearerToken?: string;
}

/** Returns undefined if the configuration has no such URL. @throws API_BAD_REQUEST */
export function readProvider(config: BodyFields, urlField: string, caField: string): Provider | undefined {
  const url = config.text(urlField.toLowerCase());
  const ca = config.text(caField.toLowerCase());
  if (!url) return undefined;
  if (!/^https?:\/\//.test(url) || !URL.canParse(url))
    throw invalidMethod(`${urlField} must be an HTTP or HTTPS URL`);
  if (!ca) return { url };
  if (!url.startsWith("https:")) throw invalidMethod(`${urlField} must be an HTTPS URL if ${caField} is set`);
  try {
    new X509Certificate(ca);
  } catch {
    throw invalidMethod(`${caField} must be a certificate in PEM format`);
  }
  return { url, ca };
}

export function below(provider: Provider, path: string): Provider {
  return { ...provider, url: provider.url.replace(/\/$/, "") + path };
}

/** Sends GET, or POST if there is a body. @throws API_PROVIDER_FAILED */
export async function askProvider<Answer>(
  provider: Provider,
  schema: z.ZodType<Answer>,
  body?: object,
): Promise<Answer> {
  const text = await exchange(provider, body).catch((error: NodeJS.ErrnoException) => {
    if (error instanceof FabricError) throw error;
    throw providerFailed(
      error instanceof HttpTimeout ? "did not respond in time" : `is unreachable (${error.code})`,
    );
  });
  try {
    return schema.parse(JSON.parse(text));
  } catch {
    throw providerFailed("sent an unexpected document");
  }
}

async function exchange({ url, ca, bearerToken }: Provider, body: object | undefined): Promise<string> {
  const request = {
    url,
    ca,
    body: JSON.stringify(body),
    method: body ? "POST" : "GET",
    headers: {
      ...(body && { "Content-Type": "application/json" }),
      ...(bearerToken && { Authorization: `Bearer ${bearerToken}` }),
    },
    timeoutMs: loginLimits.providerTimeoutMs,
    // Node gives up each address of a name but the last after this time, by default 250 ms.
    autoSelectFamilyAttemptTimeout: loginLimits.providerTimeoutMs / 8,
  };
  const response = await sendRequest(request);
  const bytes = await readAtMost(response, loginLimits.providerBytesMax);
  if (!bytes) throw providerFailed("sent too much data");
  const { statusCode } = response;
  if (statusCode !== 200 && statusCode !== 201) throw providerFailed(`responded with status ${statusCode}`);
  return bytes.toString();
}

/** Unauthenticated clients get this text, so it contains neither the provider's address nor its response. */
export function providerFailed(what: string): FabricError {
  return new FabricError(
    "API_PROVIDER_FAILED",
    `log in: the identity provider ${what}; check the auth method's Config`,
  );
}
