/** Lets a node join with the token of its pod, and join again when the servers no longer accept its certificate. */
import * as z from "zod";
import { Backoff, type Clock } from "../../../base/clock/index.ts";
import { FabricError, isFabricError } from "../../../base/errors/index.ts";
import { readValue } from "../../../base/files/index.ts";
import { parseJson } from "../../../base/text/index.ts";
import { type AgentTrust, type ClusterProof, type ControlEvent, isSocket } from "../../../control/index.ts";
import type { KubernetesClient } from "../../../kubernetes/index.ts";
import { authorityMap } from "../../process/kubernetes.ts";
import type { Log } from "../../process/log.ts";

const claimsShape = z.object({ "kubernetes.io": z.object({ namespace: z.string().regex(/^[a-z0-9-]+$/) }) });
const mapShape = z.object({ data: z.object({ [authorityMap.key]: z.string().min(1) }) });

const retryMinMs = 2000;
const retryMaxMs = 30_000;

export class ClusterJoin {
  /** The error of the last attempt to join again, while servers reject the certificate. */
  refusal: FabricError | undefined;
  readonly #client: Pick<KubernetesClient, "name" | "request">;
  readonly #tokenFile: string;
  readonly #clock: Clock;
  readonly #log: Log;
  readonly #backoff = new Backoff(retryMinMs, retryMaxMs);
  #notBeforeMs = Number.NEGATIVE_INFINITY;

  constructor(
    client: Pick<KubernetesClient, "name" | "request">,
    tokenFile: string,
    { clock, log }: { readonly clock: Clock; readonly log: Log },
  ) {
    this.#client = client;
    this.#tokenFile = tokenFile;
    this.#clock = clock;
    this.#log = log;
  }

  /**
   * Reads the token, and the authorities from the ConfigMap in the token's namespace. A mounted ConfigMap would be up to a
   * minute late. @throws FILES_READ_FAILED, CONTROL_TOKEN_INVALID, CONTROL_NO_IDENTITY, the errors of a request
   */
  async proof(): Promise<ClusterProof> {
    const token = readValue("--kubernetes-join-token", this.#tokenFile);
    const claims = claimsShape.safeParse(parseJson(Buffer.from(token.split(".")[1] ?? "", "base64url"))).data;
    if (!claims)
      throw new FabricError(
        "CONTROL_TOKEN_INVALID",
        `read ${this.#tokenFile}: it is not the token of a ServiceAccount; use a projected token`,
      );
    const { namespace } = claims["kubernetes.io"];
    const map = await this.#client.request(
      "GET",
      `/api/v1/namespaces/${namespace}/configmaps/${authorityMap.name}`,
    );
    const authority = mapShape.safeParse(map).data?.data[authorityMap.key];
    const cluster = this.#client.name;
    if (authority !== undefined) return { cluster, token, authority };
    throw new FabricError(
      "CONTROL_NO_IDENTITY",
      `join cluster ${cluster}: no server has filled the ConfigMap ${namespace}/${authorityMap.name} yet; start one with --kubernetes ${cluster}`,
    );
  }

  /**
   * Joins again after a server has rejected the certificate, as it does after the Node was deleted. A node that came with a
   * join token becomes a member once it is connected. Connections never wait for either, so they work without the API server.
   */
  follow(event: ControlEvent, trust: Pick<AgentTrust, "cluster" | "untilMs" | "joinCluster">): void {
    if (event.kind === "refused" && isRejection(event.error)) {
      if (trust.untilMs !== undefined) void this.#join(event.address, trust);
      return;
    }
    this.refusal = undefined;
    if (event.kind !== "connected") return;
    this.#backoff.reset();
    if (trust.cluster !== this.#client.name) void this.#join(event.address, trust);
  }

  async #join(server: string, trust: Pick<AgentTrust, "joinCluster">): Promise<void> {
    if (isSocket(server) || this.#clock.monotonicMs() < this.#notBeforeMs) return;
    this.#notBeforeMs = Number.POSITIVE_INFINITY;
    try {
      await trust.joinCluster(server);
      this.refusal = undefined;
    } catch (error) {
      const refusal = isFabricError(error) ? error : undefined;
      if (!refusal || refusal.message !== this.refusal?.message)
        this.#log.warn({ error }, "join as a member of the Kubernetes cluster");
      this.refusal = refusal;
    }
    this.#notBeforeMs = this.#clock.monotonicMs() + this.#backoff.nextMs();
  }
}

/** Servers that are down or busy cause other errors, so their return does not make every node ask for a certificate. */
function isRejection({ code, details }: FabricError): boolean {
  return code === "CONTROL_IDENTITY_REFUSED" || details["isAfterHandshake"] === true;
}
