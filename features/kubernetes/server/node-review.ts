/**
 * Asks a cluster which node a ServiceAccount token stands for. A token counts only if it is for Heddle's audience, belongs to
 * the agents' account, and is bound to a pod on an existing node. kubelet gets tokens only for the pods of its own node, so
 * one node cannot speak for another.
 *
 * Unauthenticated clients cause these requests and read the errors, so their number is limited, and failures of the API
 * server are shown only in the status.
 *
 * Source: https://kubernetes.io/docs/reference/access-authn-authz/service-accounts-admin/#bound-service-account-tokens
 */
import * as z from "zod";
import type { Clock } from "../../../base/clock/index.ts";
import { FabricError, type Fault, faultOf, isFabricError } from "../../../base/errors/index.ts";
import { shellWord } from "../../../base/text/index.ts";
import { clusterRefused } from "../../../control/index.ts";
import type { ServiceAccount } from "../../../daemon/process/index.ts";
import type { KubernetesClient } from "../client/client.ts";
import { readShape } from "../client/objects/object.ts";
import { joinAudience, nodeNameInFabric } from "../cluster-access.ts";

export const nodeReviewLimits = {
  /** Reviews of ServiceAccount tokens in progress per cluster; further nodes retry. */
  tokenReviewsMax: 64,
  /** Length of a ServiceAccount token. */
  accountTokenCharsMax: 16_384,
  /** Time for which the status shows a failed review. Nodes that wait to join retry sooner. */
  reviewFailureShownMs: 60_000,
} as const;

const reviewShape = z.object({
  status: z.object({
    authenticated: z.boolean().default(false),
    audiences: z.array(z.string()).default([]),
    user: z
      .object({
        username: z.string().default(""),
        extra: z.record(z.string(), z.array(z.string())).default({}),
      })
      .prefault({}),
  }),
});

/** Returns false only if the API server says that it has no such node. @throws the errors of a request */
export function hasNode(client: Pick<KubernetesClient, "request">, name: string): Promise<boolean> {
  return client.request("GET", `/api/v1/nodes/${encodeURIComponent(name)}`).then(
    () => true,
    (error: unknown) => {
      if (isFabricError(error, "KUBERNETES_NOT_FOUND")) return false;
      throw error;
    },
  );
}

export class NodeReview {
  readonly #client: KubernetesClient;
  readonly #account: ServiceAccount;
  readonly #clock: Clock;
  #pending = 0;
  #failure: { readonly error: unknown; readonly atMs: number } | undefined;

  constructor(client: KubernetesClient, account: ServiceAccount, clock: Clock) {
    this.#client = client;
    this.#account = account;
    this.#clock = clock;
  }

  /** Returns the name in Kubernetes of the node that joins as `node`. @throws CONTROL_TOKEN_REFUSED, CONTROL_UNAVAILABLE */
  async nodeOf(node: string, token: string): Promise<string> {
    const unavailable = (why: string, fix?: string, cause?: unknown) =>
      new FabricError("CONTROL_UNAVAILABLE", `admit node "${node}": ${why}`, { fix, cause });
    if (token === "" || token.length > nodeReviewLimits.accountTokenCharsMax)
      throw clusterRefused(
        node,
        "the token is not that of a ServiceAccount",
        "check --kubernetes-join-token",
      );
    if (this.#pending >= nodeReviewLimits.tokenReviewsMax)
      throw unavailable("too many nodes are joining; the agent retries automatically");
    this.#pending += 1;
    try {
      const name = await this.#review(node, token);
      this.#failure = undefined;
      return name;
    } catch (error) {
      if (isFabricError(error, "CONTROL_TOKEN_REFUSED")) throw error;
      this.#failure = { error, atMs: this.#clock.monotonicMs() };
      throw unavailable(
        `the server cannot ask cluster ${this.#client.name}`,
        "run `heddle status` there",
        error,
      );
    } finally {
      this.#pending -= 1;
    }
  }

  problems(): readonly Fault[] {
    const { error, atMs = Number.NEGATIVE_INFINITY } = this.#failure ?? {};
    const isRecent = this.#clock.monotonicMs() - atMs < nodeReviewLimits.reviewFailureShownMs;
    return isRecent ? [faultOf(error, "nodes cannot join: ")] : [];
  }

  async #review(node: string, token: string): Promise<string> {
    const cluster = this.#client.name;
    const refuse = (why: string, fix: string) => clusterRefused(node, why, fix);
    const spec = { token, audiences: [joinAudience] };
    const review = await this.#client.request("POST", "/apis/authentication.k8s.io/v1/tokenreviews", {
      spec,
    });
    const { authenticated, audiences, user } = readShape(reviewShape, review).status;
    // An authenticator that knows no audiences accepts the token without naming one.
    if (!authenticated || !audiences.includes(joinAudience))
      throw refuse(
        `cluster ${cluster} does not accept the token`,
        `use a projected one for the audience ${joinAudience}`,
      );
    if (user.username !== `system:serviceaccount:${this.#account.namespace}:${this.#account.name}`)
      throw refuse(
        `${user.username} is not the account of the agents`,
        "set --kubernetes-account on the servers",
      );
    const [pod] = user.extra["authentication.kubernetes.io/pod-name"] ?? [];
    const [name] = user.extra["authentication.kubernetes.io/node-name"] ?? [];
    if (!pod || !name)
      throw refuse(
        "the token names no pod and node",
        "use the projected token of a pod, with Kubernetes 1.30 or later",
      );
    if (nodeNameInFabric(name) !== node)
      throw refuse(`the token is for node ${name}`, `set --node ${shellWord(name)}`);
    if (!(await hasNode(this.#client, name)))
      throw refuse(`cluster ${cluster} has no node ${name}`, "restart its kubelet, which registers it");
    return name;
  }
}
