/**
 * A real Kubernetes cluster with both address families on segment 1 of a lab, as kubeadm leaves it: CoreDNS waits for a pod
 * network, and no node is ready. The first node also runs the control plane, and it accepts pods.
 *
 * Outside hosts are those of the lab: `lab.addHost`, `lab.addOutsider` and `lab.router`. Two nodes need about 3 GB of memory.
 */
import type { Background } from "../command.ts";
import type { Lab } from "../lab.ts";
import { programs } from "../programs.ts";
import { ApiServer, rareCollections } from "./api-server.ts";
import { corednsObjects, dnsAddress } from "./coredns.ts";
import { eventually } from "./eventually.ts";
import { buildCorednsImage, buildHeddleImage, buildToolsImage } from "./images.ts";
import { KubernetesNode, type NodeSpec } from "./node.ts";

export interface ClusterOptions {
  /** Defaults to 2. The nodes are `node1`, `node2` and so on. */
  readonly nodeCount?: number;
  readonly proxyMode?: NodeSpec["proxyMode"];
  /** Additional server blocks for CoreDNS. */
  readonly corefile?: string;
}

/** kube-proxy's `clusterCIDR`. */
export const podRanges = ["10.244.0.0/16", "fd00:10:244::/56"] as const;

export class Cluster {
  readonly lab: Lab;
  readonly api: ApiServer;
  readonly #nodes: KubernetesNode[];
  readonly #spec: Omit<NodeSpec, "host">;
  readonly #images: string[] = [];
  #controllers: readonly Background[] = [];

  static async start(lab: Lab, options: ClusterOptions = {}): Promise<Cluster> {
    const cluster = new Cluster(lab, options);
    try {
      await cluster.#setUp(options);
    } catch (error) {
      await cluster.dispose();
      throw error;
    }
    return cluster;
  }

  private constructor(lab: Lab, { nodeCount = 2, proxyMode = "iptables" }: ClusterOptions) {
    const first = lab.addHost("node1", 1);
    const others = Array.from({ length: nodeCount - 1 }, (_, index) => lab.addHost(`node${index + 2}`, 1));
    const api = new ApiServer({ host: first, hasControllers: true });
    this.lab = lab;
    this.api = api;
    this.#spec = { api, podRanges, dnsAddress, proxyMode, images: this.#images };
    this.#nodes = [first, ...others].map((host) => new KubernetesNode({ ...this.#spec, host }));
  }

  get nodes(): readonly KubernetesNode[] {
    return this.#nodes;
  }

  /** Sets up a further node. It registers itself a moment later. */
  async addNode(): Promise<KubernetesNode> {
    const host = this.lab.addHost(`node${this.#nodes.length + 1}`, 1);
    const node = new KubernetesNode({ ...this.#spec, host });
    this.#nodes.push(node);
    await node.boot();
    return node;
  }

  node(name: string): KubernetesNode {
    const node = this.nodes.find((each) => each.name === name);
    if (!node) throw new Error(`the cluster has no node ${JSON.stringify(name)}`);
    return node;
  }

  /** Gives the image in an archive to the nodes that are on, and to those that are set up later. */
  async loadImage(archive: string): Promise<void> {
    this.#images.push(archive);
    await Promise.all(this.nodes.filter(({ isOn }) => isOn).map((node) => node.loadImage(archive)));
  }

  /** Unplugs the node first, so that no peer sees a connection close. With the first node, the API is lost too. */
  async cutPower(node: KubernetesNode): Promise<void> {
    this.lab.cable(node.host, false);
    await this.#kill(node);
  }

  /** Boots a node after `cutPower`, with an empty network namespace. Its pods start later. */
  async boot(node: KubernetesNode): Promise<void> {
    this.lab.resetNetwork(node.host);
    if (node === this.nodes[0]) await this.#startControlPlane();
    await node.boot();
  }

  /** Call this before the lab's `dispose`. */
  async dispose(): Promise<void> {
    for (const node of this.nodes) {
      await this.#kill(node);
      node.wipe();
    }
    await this.api.dispose();
  }

  async #setUp({ corefile = "" }: ClusterOptions): Promise<void> {
    const builds = [buildToolsImage, buildCorednsImage, buildHeddleImage];
    this.#images.push(...builds.map((build) => build(this.lab.directory)));
    await this.#startControlPlane();
    await Promise.all(this.nodes.map((node) => node.boot()));
    const paths = this.nodes.map(({ name }) => `/api/v1/nodes/${name}`);
    for (const path of [...paths, "/api/v1/namespaces/default/serviceaccounts/default"])
      await eventually(path, () => this.api.request("GET", path));
    const labels = { "node-role.kubernetes.io/control-plane": "" };
    this.api.request("PATCH", "/api/v1/nodes/node1", { metadata: { labels } });
    this.api.apply(...corednsObjects(corefile));
  }

  async #startControlPlane(): Promise<void> {
    const paths = programs("kube-controller-manager", "kube-scheduler");
    const { host } = this.node("node1");
    const { kubeconfig, authority, signer } = this.api;
    await this.api.resume();
    const common = [`--kubeconfig=${kubeconfig}`, "--leader-elect=false", "--secure-port=0"];
    this.#controllers = [
      host.start([paths["kube-scheduler"], ...common], rareCollections),
      host.start(
        [
          paths["kube-controller-manager"],
          ...common,
          `--root-ca-file=${authority.own.certificateFile}`,
          `--service-account-private-key-file=${signer.keyFile}`,
          // By default it creates a folder in /usr.
          `--flex-volume-plugin-dir=${host.runDir}`,
        ],
        rareCollections,
      ),
    ];
  }

  async #kill(node: KubernetesNode): Promise<void> {
    await node.kill();
    if (node !== this.nodes[0]) return;
    for (const controller of this.#controllers) await controller.killHard();
    await this.api.stop();
  }
}
