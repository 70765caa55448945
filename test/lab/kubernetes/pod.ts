/**
 * Pods of `toolsImage` in the namespace `default`. A test runs this machine's programs in a pod's network namespace, which
 * is cheaper than `kubectl exec` and works without the API server.
 */
import { type Background, run } from "../command.ts";
import type { Cluster } from "./cluster.ts";
import { eventually } from "./eventually.ts";
import { toolsImage, webCommand } from "./images.ts";
import type { KubernetesNode } from "./node.ts";

export interface PodSpec {
  readonly node: string;
  readonly labels?: Readonly<Record<string, string>>;
  readonly hostPort?: number;
  /** Replaces the cluster's DNS. */
  readonly dnsConfig?: object;
}

export interface PodObject {
  readonly metadata: { readonly name: string; readonly deletionTimestamp?: string };
  readonly spec: { readonly containers: readonly { readonly image: string }[] };
  readonly status: {
    readonly podIPs?: readonly { readonly ip: string }[];
    readonly conditions?: readonly { readonly type: string; readonly status: string }[];
    readonly containerStatuses?: readonly { readonly restartCount: number }[];
  };
}

const podsPath = "/api/v1/namespaces/default/pods";

export function isReady({ metadata, status }: PodObject): boolean {
  const ready = status.conditions?.find(({ type }) => type === "Ready");
  return ready?.status === "True" && metadata.deletionTimestamp === undefined;
}

/** A pod that serves `webCommand` on its port `http`. */
export class Pod {
  readonly name: string;
  readonly node: KubernetesNode;
  readonly #cluster: Cluster;
  #addresses: readonly string[] = [];
  #namespace = "";

  /** Creates the pod. Call `ready` before using it. */
  constructor(cluster: Cluster, name: string, { node, labels, hostPort, dnsConfig }: PodSpec) {
    this.name = name;
    this.node = cluster.node(node);
    this.#cluster = cluster;
    const container = {
      name: "web",
      image: toolsImage,
      command: webCommand,
      ports: [{ name: "http", containerPort: 80, hostPort }],
      readinessProbe: { httpGet: { path: "/", port: "http" }, periodSeconds: 2, timeoutSeconds: 30 },
    };
    const spec = {
      nodeName: node,
      terminationGracePeriodSeconds: 0,
      containers: [container],
      ...(dnsConfig && { dnsPolicy: "None", dnsConfig }),
    };
    cluster.api.request("POST", podsPath, { metadata: { name, labels }, spec });
  }

  get addresses(): readonly string[] {
    return this.#addresses;
  }

  get address(): string {
    return this.#addresses[0] ?? "";
  }

  /** Command prefix that runs a program in the pod's network namespace. */
  get enter(): readonly string[] {
    return ["nsenter", `--net=${this.#namespace}`];
  }

  /** Waits until the pod is ready, and learns its addresses, which change with each boot of its node. */
  async ready(): Promise<void> {
    await eventually(`the pod ${this.name} to be ready`, () => {
      const pod = this.#cluster.api.request<PodObject>("GET", `${podsPath}/${this.name}`);
      if (!isReady(pod)) throw new Error(JSON.stringify(pod.status));
      this.#addresses = pod.status.podIPs?.map(({ ip }) => ip) ?? [];
      this.#namespace = this.node.namespaceOf(this.address);
      // After a boot the status is out of date for a while, and another pod may have the address.
      const who = run([...this.enter, "curl", "-fsS", "--noproxy", "*", "http://127.0.0.1/cgi-bin/who"]);
      if (!who.startsWith(`${this.name} `)) throw new Error(`${this.address} belongs to ${who}`);
    });
  }

  /** The program ends with the lab at the latest. */
  start(command: readonly string[]): Background {
    return this.node.host.start([...this.enter, ...command]);
  }

  /** Runs a program of the pod's image, with the pod's resolver. */
  exec(...command: readonly string[]): string {
    return this.#cluster.api.kubectl("exec", this.name, "--", ...command);
  }

  /** `null` removes a label. */
  label(labels: Readonly<Record<string, string | null>>): void {
    this.#cluster.api.request("PATCH", `${podsPath}/${this.name}`, { metadata: { labels } });
  }
}
