/**
 * The client for the Consul agent of this host. Its connections come from a loopback range of their own, which the redirect lets
 * pass. The address is on this machine, so the certificate of HTTPS is not verified.
 */
import { createHash } from "node:crypto";
import type { Agent, IncomingMessage } from "node:http";
import { FabricError, messageOf } from "../../../base/errors/index.ts";
import { readPem } from "../../../base/files/index.ts";
import { connectionPool, type HttpRequest, sendRequest } from "../../../base/http/index.ts";
import { parseJson, readAtMost } from "../../../base/text/index.ts";
import type { Answer, ConsulApi } from "../consul-api.ts";
import { consulMoveLimits } from "../limits.ts";
import type { ConsulAccess } from "./move-files.ts";

const ownPrefix = "127.85.";
export const ownSources = `${ownPrefix}0.0/16`;

export function isOwnSource(ip: string): boolean {
  return ip.replace(/^::ffff:/, "").startsWith(ownPrefix);
}

export interface PassedRequest
  extends Pick<HttpRequest, "method" | "path" | "headers" | "body" | "signal" | "timeoutMs"> {
  /** The address of the client. Consul limits the connections per source, so each client gets its own. */
  readonly client?: string | undefined;
}

export class LocalConsul implements ConsulApi {
  readonly name = "Consul";
  readonly #access: ConsulAccess;
  readonly #timeoutMs: number;
  readonly #agent: Agent;
  readonly #certificate: Pick<HttpRequest, "cert" | "key">;

  /** @throws FILES_READ_FAILED */
  constructor(access: ConsulAccess, timeoutMs: number) {
    const { url, clientCert, clientKey } = access;
    this.#access = access;
    this.#timeoutMs = timeoutMs;
    const isTls = new URL(url).protocol !== "http:";
    this.#certificate = {
      ...(clientCert && { cert: readPem("CONSUL_CLIENT_CERT", clientCert, "certificate") }),
      ...(clientKey && { key: readPem("CONSUL_CLIENT_KEY", clientKey, "key") }),
    };
    this.#agent = connectionPool(isTls, { maxFreeSockets: 16, ...this.#certificate });
  }

  async request(method: string, path: string, body?: string | Uint8Array, token = this.#access.token) {
    const headers = token ? { "X-Consul-Token": token } : {};
    return this.#answerOf(await this.pass({ method, path, headers, body, timeoutMs: this.#timeoutMs }));
  }

  /** Sends a GET to any listener, from an ordinary address. @throws Node's errors, MOVE_CONSUL_UNREACHABLE */
  async askAsClient(url: string, path: string, hasToken: boolean): Promise<Answer> {
    const headers = hasToken && this.#access.token ? { "X-Consul-Token": this.#access.token } : {};
    const own = { agent: false, rejectUnauthorized: false, timeoutMs: consulMoveLimits.probeTimeoutMs };
    return this.#answerOf(await sendRequest({ url, path, headers, ...own, ...this.#certificate }));
  }

  /** Resolves with the start of the response. @throws MOVE_CONSUL_UNREACHABLE */
  pass({ client = "", ...request }: PassedRequest): Promise<IncomingMessage> {
    const [high = 0, low = 0] = createHash("sha256").update(client).digest();
    const route = { url: this.#access.url, localAddress: `${ownPrefix}${high}.${low}`, agent: this.#agent };
    return sendRequest({ ...request, ...route, rejectUnauthorized: false }).catch(this.#fail);
  }

  /** @throws MOVE_CONSUL_UNREACHABLE */
  async bodyOf(response: IncomingMessage): Promise<Buffer> {
    const body = await readAtMost(response, consulMoveLimits.answerBytesMax).catch(this.#fail);
    if (body) return body;
    const summary = "read an answer of Consul: it exceeds the limit answerBytesMax";
    throw new FabricError("MOVE_REQUEST_REFUSED", summary, { fix: "delete unused keys" });
  }

  /** Only a refused connection shows that Consul has stopped. */
  isListening(): Promise<boolean> {
    return this.request("GET", "/v1/status/peers").then(
      () => true,
      (error: FabricError) => error.details["errno"] !== "ECONNREFUSED",
    );
  }

  async hasLeader(): Promise<boolean> {
    const answer = await this.request("GET", "/v1/status/leader").catch(() => undefined);
    return answer?.status === 200 && Boolean(parseJson(answer.text));
  }

  close(): void {
    this.#agent.destroy();
  }

  async #answerOf(response: IncomingMessage): Promise<Answer> {
    const text = (await this.bodyOf(response)).toString();
    return { status: response.statusCode ?? 0, headers: response.headers, text };
  }

  readonly #fail = (cause: NodeJS.ErrnoException): never => {
    throw new FabricError(
      "MOVE_CONSUL_UNREACHABLE",
      `reach Consul at ${this.#access.url}: ${messageOf(cause)}`,
      {
        fix: "start Consul on this host",
        details: { errno: cause.code },
        cause,
      },
    );
  };
}
