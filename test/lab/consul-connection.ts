/** A keep-alive connection to port 8500 of a host. It connects again when needed, but never repeats a request. */
import { Agent, type IncomingMessage, request } from "node:http";
import { text } from "node:stream/consumers";

export interface Reply {
  readonly status: number;
  readonly text: string;
  /** `X-Consul-Index`, or 0. */
  readonly index: number;
}

export class ConsulConnection {
  readonly #agent = new Agent({ keepAlive: true, maxSockets: 1 });
  readonly #address: string;
  readonly #token: string;

  constructor(address: string, token: string) {
    this.#address = address;
    this.#token = token;
  }

  /** Sends a request such as `PUT /v1/kv/a`. @throws if no whole answer arrives */
  async send(line: string, body?: string): Promise<Reply> {
    const [method, path] = line.split(" ");
    const headers = { "X-Consul-Token": this.#token };
    const response = await new Promise<IncomingMessage>((resolve, reject) => {
      request({ agent: this.#agent, host: this.#address, port: 8500, method, path, headers }, resolve)
        .on("error", reject)
        .end(body);
    });
    const index = Number(response.headers["x-consul-index"] ?? 0);
    return { status: response.statusCode ?? 0, text: await text(response), index };
  }

  close(): void {
    this.#agent.destroy();
  }
}

export function isReset(error: unknown): boolean {
  return error instanceof Error && "code" in error && (error.code === "ECONNRESET" || error.code === "EPIPE");
}

/** Returns the monotonic time, which all processes of the machine share. */
export function nowMs(): number {
  return Number(process.hrtime.bigint() / 1000n) / 1000;
}
