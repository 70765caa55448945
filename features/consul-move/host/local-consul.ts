/**
 * The client for the Consul agent of this host. Its connections come from a loopback range of their own, which the redirect lets
 * pass. The address is on this machine, so the certificate of HTTPS is not verified.
 */
import { createHash } from "node:crypto";
import { Agent, type IncomingMessage, type OutgoingHttpHeaders, request } from "node:http";
import { Agent as TlsAgent } from "node:https";
import { pipeline } from "node:stream/promises";
import { FabricError, messageOf } from "../../../base/errors/index.ts";
import { readPem } from "../../../base/files/index.ts";
import type { Answer, ConsulApi } from "../consul-api.ts";
import { consulMoveLimits } from "../limits.ts";

const ownPrefix = "127.85.";
export const ownSources = `${ownPrefix}0.0/16`;

export function isOwnSource(ip: string): boolean {
  return ip.replace(/^::ffff:/, "").startsWith(ownPrefix);
}

export interface ConsulAccess {
  /** `http://IP:PORT` or `https://IP:PORT`, with an IPv4 address of this host. */
  readonly url: string;
  readonly token: string;
  /** Paths, for a Consul that verifies its clients. */
  readonly clientCert?: string | undefined;
  readonly clientKey?: string | undefined;
}

export interface PassedRequest {
  readonly method: string;
  readonly path: string;
  readonly headers: OutgoingHttpHeaders;
  readonly body: string | Uint8Array | AsyncIterable<Uint8Array> | undefined;
  readonly signal?: AbortSignal | undefined;
  /** The address of the client. Consul limits the connections per source, so each client gets its own. */
  readonly client?: string | undefined;
}

export class LocalConsul implements ConsulApi {
  readonly name = "Consul";
  readonly #access: ConsulAccess;
  readonly #url: URL;
  readonly #timeoutMs: number;
  readonly #agent: Agent;

  /** @throws FILES_READ_FAILED */
  constructor(access: ConsulAccess, timeoutMs: number) {
    const { url, clientCert, clientKey } = access;
    this.#access = access;
    this.#url = new URL(url);
    this.#timeoutMs = timeoutMs;
    const pool = { keepAlive: true, maxFreeSockets: 16 };
    this.#agent =
      this.#url.protocol === "http:"
        ? new Agent(pool)
        : new TlsAgent({
            ...pool,
            rejectUnauthorized: false,
            ...(clientCert && { cert: readPem("CONSUL_CLIENT_CERT", clientCert, "certificate") }),
            ...(clientKey && { key: readPem("CONSUL_CLIENT_KEY", clientKey, "key") }),
          });
  }

  async request(
    method: string,
    path: string,
    body?: string | Uint8Array,
    token = this.#access.token,
  ): Promise<Answer> {
    const signal = AbortSignal.timeout(this.#timeoutMs);
    const headers = token ? { "X-Consul-Token": token } : {};
    const response = await this.pass({ method, path, headers, body, signal });
    const text = (await this.bodyOf(response)).toString();
    return { status: response.statusCode ?? 0, headers: response.headers, text };
  }

  /** Resolves with the start of the response. @throws MOVE_CONSUL_UNREACHABLE */
  pass({ body, client = "", signal, ...rest }: PassedRequest): Promise<IncomingMessage> {
    const { protocol, hostname, port } = this.#url;
    const [high = 0, low = 0] = createHash("sha256").update(client).digest();
    const localAddress = `${ownPrefix}${high}.${low}`;
    const options = { ...rest, protocol, hostname, port, localAddress, agent: this.#agent };
    return new Promise((resolve, reject) => {
      const fail = (cause: unknown) => reject(this.#unreachable(cause));
      const outgoing = request({ ...options, ...(signal && { signal }) }, resolve).on("error", fail);
      if (typeof body === "object" && Symbol.asyncIterator in body) pipeline(body, outgoing).catch(fail);
      else outgoing.end(body);
    });
  }

  /** @throws MOVE_CONSUL_UNREACHABLE */
  async bodyOf(response: IncomingMessage): Promise<Buffer> {
    const parts: Buffer[] = [];
    let bytes = 0;
    try {
      for await (const part of response as AsyncIterable<Buffer>) {
        bytes += part.length;
        if (bytes > consulMoveLimits.answerBytesMax) break;
        parts.push(part);
      }
    } catch (cause) {
      throw this.#unreachable(cause);
    }
    if (bytes <= consulMoveLimits.answerBytesMax) return Buffer.concat(parts);
    throw new FabricError(
      "MOVE_REQUEST_REFUSED",
      "read an answer of Consul: it exceeds the limit answerBytesMax",
      {
        fix: "delete unused keys",
      },
    );
  }

  /** Only a refused connection shows that Consul has stopped. */
  isListening(): Promise<boolean> {
    return this.request("GET", "/v1/status/peers").then(
      () => true,
      (error: FabricError) => error.details["errno"] !== "ECONNREFUSED",
    );
  }

  close(): void {
    this.#agent.destroy();
  }

  #unreachable(cause: unknown): FabricError {
    const errno = (cause as NodeJS.ErrnoException).code;
    const why = errno === "ABORT_ERR" ? "it does not answer in time" : messageOf(cause);
    return new FabricError("MOVE_CONSUL_UNREACHABLE", `reach Consul at ${this.#access.url}: ${why}`, {
      fix: "start Consul on this host",
      details: { errno },
      cause,
    });
  }
}
