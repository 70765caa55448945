/** One address of Consul's HTTP API, with its connections. */
import type { Agent } from "node:http";
import { connectionPool, type HttpRequest, readBody, sendRequest } from "../../base/http/index.ts";
import { parseJson } from "../../base/text/index.ts";
import { NameCache } from "./name-cache.ts";

export interface ConsulAccess {
  /** `HOST:PORT` */
  readonly addresses: readonly string[];
  readonly tls?: { readonly ca?: Buffer; readonly cert?: Buffer; readonly key?: Buffer };
  readonly token?: string;
}

export interface ConsulRequest {
  /** Below `/v1/`. */
  readonly path: string;
  /** With a body, the method is PUT. */
  readonly body?: string;
  /** A status besides 200 that is an answer, and no failure. */
  readonly expected?: 404 | 409;
  readonly timeoutMs?: number;
  readonly signal?: AbortSignal;
}

export interface ConsulAnswer<Json> {
  readonly status: number;
  /** Undefined for a missing key. */
  readonly json: Json | undefined;
  readonly index: string;
}

const reasonCharsMax = 200;

/** Consul has answered, but not as expected. */
export class ConsulRefusal extends Error {
  readonly status: number;

  constructor(status: number, body: Buffer) {
    super(body.toString().trim().slice(0, reasonCharsMax) || `status ${status}`);
    this.status = status;
  }
}

export class ConsulAgent {
  readonly address: string;
  readonly name: NameCache;
  readonly #origin: string;
  readonly #access: HttpRequest & { readonly agent: Agent };

  constructor(address: string, { tls, token }: ConsulAccess) {
    this.address = address;
    this.#origin = `${tls ? "https" : "http"}://${address}`;
    this.name = new NameCache(new URL(this.#origin).hostname.replace(/^\[(.*)\]$/, "$1"));
    const agent = connectionPool(tls !== undefined, { lookup: this.name.lookup });
    this.#access = { ...tls, agent, headers: token ? { "X-Consul-Token": token } : {} };
  }

  /** @throws ConsulRefusal, HttpTimeout, Node's errors */
  async ask<Json>({ path, expected, ...request }: ConsulRequest): Promise<ConsulAnswer<Json>> {
    const method = request.body === undefined ? "GET" : "PUT";
    const response = await sendRequest({
      ...this.#access,
      ...request,
      method,
      url: `${this.#origin}/v1/${path}`,
    });
    const { statusCode: status = 0, headers } = response;
    const body = await readBody(response);
    const json = status === 404 ? undefined : (parseJson(body) as Json | undefined);
    if (status !== expected && (status !== 200 || json === undefined)) throw new ConsulRefusal(status, body);
    return { status, json, index: String(headers["x-consul-index"] ?? "0") };
  }

  /** Returns the leader's address; empty without a leader. @throws as `ask` */
  async leader(timeoutMs: number): Promise<string | undefined> {
    return (await this.ask<string>({ path: "status/leader", timeoutMs })).json;
  }

  close(): void {
    this.#access.agent.destroy();
  }
}
