/**
 * The client of one cluster's API, on `node:https`. It knows all its watches, so that the status can report on them. Processes
 * load this folder only with `--kubernetes`.
 */
import type { Clock } from "../../../base/clock/index.ts";
import { collectionOf } from "./collection.ts";
import { type CredentialSource, podCredentials } from "./credentials.ts";
import { type KubernetesLimits, kubernetesLimits } from "./limits.ts";
import { Transport } from "./transport.ts";
import { ListWatch, type Watch, type WatchOptions, type WatchState } from "./watch.ts";

export interface KubernetesClientOptions {
  /** The name of the cluster in the fabric. */
  readonly name: string;
  /** Path of the file. Default: the ServiceAccount of the pod in which this process runs. */
  readonly kubeconfig?: string | undefined;
  readonly clock: Clock;
  readonly limits?: Partial<KubernetesLimits>;
  /** Called once per interruption of a watch, and for errors of its listeners. */
  readonly onFailure?: (error: unknown) => void;
}

export class KubernetesClient {
  readonly name: string;
  readonly #options: KubernetesClientOptions;
  readonly #limits: KubernetesLimits;
  readonly #transport: Transport;
  readonly #watches = new Set<Pick<ListWatch<unknown>, "state" | "stop">>();
  readonly #closing = new AbortController();

  /** Checks the credentials' files, but does not contact the cluster. @throws KUBERNETES_CONFIG_INVALID, FILES_READ_FAILED */
  static async open(options: KubernetesClientOptions): Promise<KubernetesClient> {
    const { name, kubeconfig } = options;
    // A pod needs no YAML parser.
    const credentials =
      kubeconfig === undefined
        ? podCredentials(name)
        : (await import("./kubeconfig.ts")).kubeconfigCredentials(name, kubeconfig);
    credentials();
    return new KubernetesClient(options, credentials);
  }

  private constructor(options: KubernetesClientOptions, credentials: CredentialSource) {
    this.name = options.name;
    this.#options = options;
    this.#limits = { ...kubernetesLimits, ...options.limits };
    this.#transport = new Transport(credentials, this.#limits);
  }

  /**
   * Sends one request, without retries, and returns the JSON of the response. A PATCH is a merge patch (RFC 7386) by default.
   * @throws KUBERNETES_NOT_FOUND, KUBERNETES_CONFLICT, KUBERNETES_FORBIDDEN, KUBERNETES_UNAVAILABLE, KUBERNETES_REQUEST_FAILED
   */
  request(
    method: "GET" | "POST" | "PUT" | "PATCH" | "DELETE",
    path: string,
    body?: object,
    { contentType = method === "PATCH" ? "application/merge-patch+json" : "application/json" } = {},
  ): Promise<unknown> {
    return this.#transport.json({
      action: `${method} ${path}`,
      method,
      path,
      ...(body && { headers: { "Content-Type": contentType }, body: JSON.stringify(body) }),
      timeoutMs: this.#limits.apiRequestMs,
      signal: this.#closing.signal,
    });
  }

  /** Starts a watch, which retries until it is stopped. Listeners are never called before this function has returned. */
  watch<T>(options: WatchOptions<T>): Watch<T> {
    const watch: ListWatch<T> = new ListWatch(options, {
      collection: collectionOf(this.#transport, options, this.#limits),
      clock: this.#options.clock,
      limits: this.#limits,
      onFailure: (error) => this.#options.onFailure?.(error),
      onStop: () => this.#watches.delete(watch),
    });
    this.#watches.add(watch);
    if (this.#closing.signal.aborted) watch.stop();
    return watch;
  }

  watchStates(): readonly WatchState[] {
    return [...this.#watches].map((watch) => watch.state());
  }

  /** Stops all watches and aborts all requests. */
  close(): void {
    for (const watch of this.#watches) watch.stop();
    this.#closing.abort();
    this.#transport.close();
  }
}
