/** Lets a node join with the token of its pod, and join again when the servers no longer accept its certificate. */
import * as z from "zod";
import { detach } from "../../../base/defects/index.ts";
import { FabricError, type Fault, faultOf } from "../../../base/errors/index.ts";
import { readValue } from "../../../base/files/index.ts";
import { parseJson } from "../../../base/text/index.ts";
import {
  type AgentTrust,
  type ClusterProof,
  type ControlEvent,
  isRejection,
  isSocket,
} from "../../../control/index.ts";
import type { Log } from "../../../daemon/process/index.ts";
import type { KubernetesClient } from "../client/client.ts";
import { authorityMap } from "../cluster-access.ts";

const claimsShape = z.object({ "kubernetes.io": z.object({ namespace: z.string().regex(/^[a-z0-9-]+$/) }) });
const mapShape = z.object({ data: z.object({ [authorityMap.key]: z.string().min(1) }) });

export class ClusterJoin {
  readonly #client: Pick<KubernetesClient, "name" | "request">;
  readonly #tokenFile: string;
  readonly #log: Log;
  /** The servers with an attempt in progress. Each has its own, because only some may know the cluster. */
  readonly #asked = new Set<string>();
  readonly #refusals = new Map<string, Fault>();

  constructor(client: Pick<KubernetesClient, "name" | "request">, tokenFile: string, log: Log) {
    this.#client = client;
    this.#tokenFile = tokenFile;
    this.#log = log;
  }

  /** Returns the reason why a server that rejects the node's certificate gave it no new one. */
  refusalOf(server: string): Fault | undefined {
    return this.#refusals.get(server);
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
        `read ${this.#tokenFile}: it is not the token of a ServiceAccount`,
        { fix: "use a projected token" },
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
      `join cluster ${cluster}: no server has filled the ConfigMap ${namespace}/${authorityMap.name} yet`,
      { fix: `start one with --kubernetes ${cluster}` },
    );
  }

  /**
   * Joins again after a server has rejected the certificate, as it does after the Node was deleted. A node that came with a
   * join token becomes a member once it is connected, unless it is ephemeral. Connections never wait for either, so they work
   * without the API server.
   */
  follow(
    event: ControlEvent,
    trust: Pick<AgentTrust, "cluster" | "untilMs" | "joinCluster" | "isEphemeral">,
  ): void {
    if (trust.isEphemeral || !("address" in event) || isSocket(event.address)) return;
    const isRejected = event.kind === "refused" && trust.untilMs !== undefined && isRejection(event.error);
    if (!isRejected) this.#refusals.delete(event.address);
    if (isRejected || (event.kind === "connected" && trust.cluster !== this.#client.name))
      detach("join with the pod's token", this.#join(event.address, trust));
  }

  async #join(server: string, trust: Pick<AgentTrust, "joinCluster">): Promise<void> {
    if (this.#asked.has(server)) return;
    this.#asked.add(server);
    try {
      await trust.joinCluster(server);
      this.#refusals.clear();
    } catch (error) {
      if (faultOf(error).summary !== this.#refusals.get(server)?.summary)
        this.#log.warn({ error, address: server }, "join as a member of the Kubernetes cluster");
      this.#refusals.set(server, faultOf(error));
    } finally {
      this.#asked.delete(server);
    }
  }
}
