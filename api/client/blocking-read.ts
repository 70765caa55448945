/**
 * Follows a route of the API by blocking queries, as Consul's clients do: a request returns when the index has passed that
 * of the previous response, or after `wait`.
 */
import { type ApiClient, assertDone, isFiltered } from "./client.ts";

/** Shorter than the time limit of a request. */
const wait = "20s";

export class BlockingRead {
  readonly #client: Pick<ApiClient, "exchange">;
  readonly #path: string;
  #index = 0n;
  /** Whether the last response lacks entries because of the token's rights. */
  isFiltered = false;

  /** `path` has a query. */
  constructor(client: Pick<ApiClient, "exchange">, path: string) {
    this.#client = client;
    this.#path = path;
  }

  get index(): bigint {
    return this.#index;
  }

  /** Returns the response, undefined for an item that does not exist. @throws API_UNREACHABLE, the server's code */
  async next(signal?: AbortSignal): Promise<string | undefined> {
    const since = this.#index === 0n ? "" : `&index=${this.#index}&wait=${wait}`;
    const response = await this.#client.exchange("GET", this.#path + since, undefined, signal);
    // The index may go back: that of events is a hash, and a store may be replaced.
    this.#index = BigInt(String(response.headers["x-consul-index"] ?? 0));
    this.isFiltered = isFiltered(response);
    return response.status === 404 ? undefined : assertDone(response).body.toString();
  }
}
