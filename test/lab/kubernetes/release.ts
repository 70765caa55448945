/** The Helm release `heddle` of a cluster, and the pods of its servers. */
import { chartPath } from "../../reference/manifests.ts";
import { run } from "../command.ts";
import { programs } from "../programs.ts";
import type { ApiServer } from "./api-server.ts";
import type { Cluster } from "./cluster.ts";
import { eventually } from "./eventually.ts";
import type { PodObject } from "./pod.ts";

/** Returns the command that installs the chart or upgrades it, with the values of the release and these. */
export function helmUpgrade(api: ApiServer, ...args: readonly string[]): string[] {
  return helmCommand(api, "upgrade", "--install", "--reuse-values", "heddle", chartPath, ...args);
}

export function helmCommand(api: ApiServer, ...args: readonly string[]): string[] {
  return [programs("helm").helm, "--namespace=kube-system", `--kubeconfig=${api.kubeconfig}`, ...args];
}

export class Release {
  readonly #cluster: Cluster;

  constructor(cluster: Cluster) {
    this.#cluster = cluster;
  }

  upgrade(...args: readonly string[]): void {
    this.#cluster.node("node1").host.run(helmUpgrade(this.#cluster.api, ...args));
  }

  uninstall(...args: readonly string[]): void {
    this.#cluster.node("node1").host.run(helmCommand(this.#cluster.api, "uninstall", "heddle", ...args));
  }

  kubectl(...args: readonly string[]): string {
    return this.#cluster.api.kubectl("-n", "kube-system", ...args);
  }

  serverPod(node: string): string {
    const selectors = `labelSelector=app.kubernetes.io/component=server&fieldSelector=spec.nodeName=${node}`;
    const path = `/api/v1/namespaces/kube-system/pods?${selectors}`;
    const [pod] = this.#cluster.api.request<{ items: PodObject[] }>("GET", path).items;
    if (!pod) throw new Error(`${node} has no pod of a server`);
    return pod.metadata.name;
  }

  /** Runs a command in the server's pod on a node. */
  heddle(node: string, ...args: readonly string[]): string {
    return this.kubectl("exec", this.serverPod(node), "--", "heddle", ...args);
  }

  /** Repeats the read, because a busy machine can make etcd elect another leader. */
  async key(node: string, key: string): Promise<string> {
    return (await eventually(`the key ${key}`, () => this.heddle(node, "kv", "get", key))).trim();
  }

  /** Returns the id of the node's member of etcd. */
  memberId(node: string): string {
    const record = run([...this.#cluster.node(node).enter, "cat", "/var/lib/heddle-server/etcd/member.json"]);
    return JSON.parse(record).id;
  }

  /** Waits until the server of a node sees three working servers. */
  async survivesALoss(node: string): Promise<void> {
    await eventually("three servers", () => {
      const list = this.heddle(node, "server", "ls");
      if (list.match(/ voter.* present +\S+ +answering /g)?.length !== 3) throw new Error(list);
    });
  }
}
