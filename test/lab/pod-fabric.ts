/**
 * A fabric whose nodes h1 and h2 belong to the Kubernetes cluster `prod`: a real API server, but no kubelets. A pod is its
 * object and a namespace that is attached with the arguments of containerd. The server runs on h1.
 */
import { systemClock } from "../../base/clock/index.ts";
import { KubernetesClient } from "../../features/kubernetes/client/client.ts";
import { CniRuntime } from "./cni-runtime.ts";
import { waitFor } from "./command.ts";
import type { Container } from "./container.ts";
import { Fabric } from "./fabric.ts";
import type { Host } from "./host.ts";
import { ApiServer } from "./kubernetes/api-server.ts";
import { Lab } from "./lab.ts";

export interface Attached {
  readonly container: Container;
  /** IPv4, then IPv6. */
  readonly addresses: readonly string[];
}

export interface PodSpec {
  readonly namespace: string;
  readonly name: string;
  readonly labels: Readonly<Record<string, string>>;
  /** Number of its UDP port `api`. */
  readonly port?: number;
}

export const podPools = ["10.90.0.0/16", "fd90::/64"];

export class PodFabric {
  readonly lab = new Lab();
  readonly h1 = this.lab.addHost("h1", 1);
  readonly h2 = this.lab.addHost("h2", 1);
  readonly fabric = new Fabric(this.h1);
  readonly api = new ApiServer({ address: this.lab.plugIn("api", 1, [5])[0] ?? "" });
  readonly clusterFlags = ["--kubernetes", `prod=${this.api.kubeconfig}`];
  #client: KubernetesClient | undefined;
  #containers = 0;

  /** Starts the API server, the server with these options, and both agents. */
  async start(serverOptions: readonly string[] = this.clusterFlags): Promise<void> {
    const { api, fabric, h1, h2 } = this;
    await api.resume();
    this.#client = await KubernetesClient.open({
      name: "prod",
      kubeconfig: api.kubeconfig,
      clock: systemClock,
    });
    for (const { name } of [h1, h2]) await this.request("POST", "/api/v1/nodes", { metadata: { name } });
    await this.request("POST", "/api/v1/namespaces/kube-system/configmaps", {
      metadata: { name: "heddle-authority" },
    });
    await fabric.startServer("--pod-pool", ...podPools, ...serverOptions);
    for (const host of [h1, h2]) await this.startAgent(host);
    for (const host of [h1, h2]) await this.prepare(host);
  }

  async startAgent(host: Host): Promise<void> {
    await this.fabric.startAgent(host, "--no-docker", ...this.clusterFlags);
  }

  /** Waits until the host's agent has a server, and installs the CNI plugin. */
  async prepare(host: Host): Promise<void> {
    await waitFor(
      `${host.name} to reach the server`,
      () => this.fabric.component(host, "server")?.state === "ok",
    );
    this.fabric.ask(
      host,
      "cni",
      "install",
      "--network",
      "pods",
      "--bin-dir",
      host.binDir,
      "--conf-dir",
      host.confDir,
    );
  }

  /** Sends a request as the administrator, over a connection that stays open. */
  async request(...args: Parameters<KubernetesClient["request"]>): Promise<unknown> {
    if (!this.#client) throw new Error("the fabric was not started");
    return this.#client.request(...args);
  }

  async createPolicy(namespace: string, name: string, spec: object): Promise<void> {
    const path = `/apis/networking.k8s.io/v1/namespaces/${namespace}/networkpolicies`;
    await this.request("POST", path, { metadata: { name }, spec });
  }

  async startPod(host: Host, { namespace, name, labels, port }: PodSpec): Promise<Attached> {
    const ports = port === undefined ? [] : [{ name: "api", protocol: "UDP", containerPort: port }];
    const spec = { nodeName: host.name, containers: [{ name: "main", image: "none", ports }] };
    const path = `/api/v1/namespaces/${namespace}/pods`;
    const { metadata } = (await this.request("POST", path, { metadata: { name, labels }, spec })) as {
      metadata: { uid: string };
    };
    return this.attach(
      host,
      "pods",
      `K8S_POD_NAMESPACE=${namespace};K8S_POD_NAME=${name};K8S_POD_UID=${metadata.uid}`,
    );
  }

  /** Attaches a container. `args` are its labels, in the form `app=web;tier=front`. */
  async attach(host: Host, network: string, args: string): Promise<Attached> {
    const container = host.addContainer(`c${this.#containers++}`);
    const binDirs = [host.binDir];
    const installed = new CniRuntime({ binDirs, conf: host.confDir }).list;
    const conf = {
      ...installed,
      name: network,
      plugins: [{ ...installed.plugins[0], type: "heddle", network }],
    };
    const { ips = [] } = await new CniRuntime({ binDirs, conf, enter: host.enter }).add({
      ...container.attachment,
      args,
    });
    return { container, addresses: ips.map(({ address }) => address.split("/")[0] ?? "") };
  }

  async dispose(): Promise<void> {
    this.#client?.close();
    await this.api.dispose();
    await this.lab.dispose();
  }
}
