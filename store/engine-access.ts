/**
 * How to reach an external engine: the addresses in a specification, and the files with credentials. Secrets come from
 * files, never from the command line, which every user of the host can read.
 */
import { FabricError, messageOf } from "../base/errors/index.ts";
import { readPem, readValue } from "../base/files/index.ts";

export interface EngineAccess {
  /** Prefix of this fabric's keys; several fabrics can share an engine under different prefixes. Default: `heddle/`. */
  readonly prefix?: string;
  /** Paths of PEM files. */
  readonly caFile?: string;
  readonly certFile?: string;
  readonly keyFile?: string;
  readonly user?: string;
  /** Path of a file with the user's password or Consul's token. */
  readonly secretFile?: string;
}

export const defaultStorePrefix = "heddle/";

export interface Endpoints {
  /** `HOST:PORT` */
  readonly addresses: readonly string[];
  readonly tls: boolean;
}

export interface Credentials {
  readonly ca?: Buffer;
  readonly cert?: Buffer;
  readonly key?: Buffer;
  readonly secret?: string;
}

/**
 * Parses `http://HOST[:PORT]` or `https://…`; several URLs are separated by commas and use the same scheme. @throws
 * STORE_UNKNOWN_ENGINE
 */
export function parseEndpoints(spec: string, urls: string, defaultPort: number): Endpoints {
  const parsed = urls.split(",").map((url) => (URL.canParse(url) ? new URL(url) : undefined));
  const addresses = parsed.flatMap((url) => {
    const plain =
      url && /^https?:$/.test(url.protocol) && url.pathname === "/" && url.search + url.hash === "";
    if (!plain || url.username !== "" || url.hostname === "") return [];
    return [`${url.hostname}:${url.port === "" ? defaultPort : url.port}`];
  });
  const schemes = new Set(parsed.map((url) => url?.protocol));
  if (addresses.length < parsed.length || schemes.size !== 1) {
    throw new FabricError(
      "STORE_UNKNOWN_ENGINE",
      `open store "${spec}": the addresses are not URLs with the same scheme; use http://HOST:PORT or https://HOST:PORT, several separated by commas`,
      { details: { spec } },
    );
  }
  return { addresses, tls: schemes.has("https:") };
}

/** @throws STORE_DENIED when a file cannot be read */
export function readCredentials({ caFile, certFile, keyFile, secretFile }: EngineAccess): Credentials {
  const secret = readIf("--store-secret", secretFile, readValue);
  const pem = (kind: "certificate" | "key") => (option: string, path: string) =>
    Buffer.from(readPem(option, path, kind));
  const ca = readIf("--store-ca", caFile, pem("certificate"));
  const cert = readIf("--store-cert", certFile, pem("certificate"));
  const key = readIf("--store-key", keyFile, pem("key"));
  if ((cert === undefined) !== (key === undefined)) {
    throw new FabricError(
      "STORE_DENIED",
      "open store: a certificate needs its key; set both --store-cert and --store-key",
    );
  }
  return {
    ...(ca && { ca }),
    ...(cert && { cert }),
    ...(key && { key }),
    ...(secret !== undefined && { secret }),
  };
}

function readIf<T>(
  option: string,
  path: string | undefined,
  read: (option: string, path: string) => T,
): T | undefined {
  if (path === undefined) return undefined;
  try {
    return read(option, path);
  } catch (cause) {
    const why = messageOf(cause);
    throw new FabricError("STORE_DENIED", `open store: ${why}`, { cause, details: { path } });
  }
}
