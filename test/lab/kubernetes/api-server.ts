/**
 * A real kube-apiserver with RBAC and an etcd of its own, on a host of a lab or in the test's own network namespace.
 *
 * Alone it has no controllers and no kubelets, so a test writes the status of pods and the EndpointSlices itself, and deletes
 * pods with a grace period of 0. Ready after about 4 s of CPU.
 */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { requireSandbox } from "../../world.ts";
import { Background, type Finished, type RunOptions, run, runAsync, tryRun, waitFor } from "../command.ts";
import type { Host } from "../host.ts";
import { programs } from "../programs.ts";
import { Authority, credentialsOf, type KeyPair } from "./authority.ts";

export interface ApiServerOptions {
  /** Defaults to the test's own network namespace. */
  readonly host?: Host;
  /** The address in `url`. Defaults to the host's, or to 127.0.0.1. `Lab.plugIn` gives the test one that hosts reach. */
  readonly address?: string;
  /** Defaults to 6443. etcd uses this port plus 10,000 and plus 20,000 on loopback. */
  readonly port?: number;
  /** Without controllers, no namespace gets its default ServiceAccount, so pods are admitted without one. */
  readonly hasControllers?: boolean;
  /** Additional kube-apiserver flags. */
  readonly flags?: readonly string[];
}

export interface TokenOptions {
  readonly audiences?: readonly string[];
  /** The name of a pod to bind the token to, as a kubelet does. The token then also names the pod's node. */
  readonly pod?: string;
}

export const serviceRanges = ["10.96.0.0/16", "fd96::/112"] as const;
/** The address of the Service `kubernetes`. */
export const apiServiceAddress = "10.96.0.1";

/** Go collects garbage a third as often. The programs of Kubernetes then need less CPU time, and more memory. */
export const rareCollections = { GOGC: "300" };

const startMaxMs = 180_000;
const etcdctlEnv = { ETCDCTL_API: "3" };

export class ApiServer {
  readonly directory = mkdtempSync(join(tmpdir(), "heddle-kubernetes-"));
  readonly authority = new Authority(this.directory);
  readonly admin = this.authority.issue("admin", "/O=system:masters/CN=admin");
  /** Signs the tokens of ServiceAccounts. */
  readonly signer = this.authority.issue("signer", "/CN=service-accounts");
  readonly url: string;
  /** The path of the administrator's kubeconfig. */
  readonly kubeconfig: string;
  readonly #programs = programs("kube-apiserver", "kubectl");
  readonly #options: ApiServerOptions;
  readonly #address: string;
  readonly #port: number;
  readonly #enter: readonly string[];
  readonly #serving: KeyPair;
  #etcd: Background | undefined;
  #server: Background | undefined;

  static async start(options: ApiServerOptions = {}): Promise<ApiServer> {
    const server = new ApiServer(options);
    try {
      await server.resume();
    } catch (error) {
      await server.dispose();
      throw error;
    }
    return server;
  }

  /** Creates the keys and kubeconfig only; `resume` starts the processes. */
  constructor(options: ApiServerOptions = {}) {
    requireSandbox();
    this.#options = options;
    this.#address = options.address ?? options.host?.address ?? "127.0.0.1";
    this.#port = options.port ?? 6443;
    this.#enter = options.host?.enter ?? [];
    this.url = `https://${this.#address}:${this.#port}`;
    const addresses = [this.#address, "127.0.0.1", "::1", apiServiceAddress].map((each) => `IP:${each}`);
    const names = ["DNS:kubernetes", "DNS:kubernetes.default", "DNS:kubernetes.default.svc"];
    this.#serving = this.authority.issue("api-server", "/CN=kube-apiserver", [...addresses, ...names]);
    this.kubeconfig = this.authority.kubeconfig("admin", this.url, credentialsOf(this.admin));
  }

  /** Runs kubectl as the administrator, and returns its output. */
  kubectl(...args: readonly string[]): string {
    return run(this.kubectlCommand(...args));
  }

  tryKubectl(...args: readonly string[]): Finished {
    return tryRun(this.kubectlCommand(...args));
  }

  kubectlAsync(args: readonly string[], options: RunOptions = {}): Promise<Finished> {
    return runAsync(this.kubectlCommand(...args), options);
  }

  kubectlCommand(...args: readonly string[]): string[] {
    const places = ["--kubeconfig", this.kubeconfig, "--cache-dir", join(this.directory, "cache")];
    return [...this.#enter, this.#programs.kubectl, ...places, ...args];
  }

  /** Applies objects, and texts in YAML. The API server refuses unknown fields. */
  apply(...manifests: readonly (string | object)[]): void {
    const texts = manifests.map((each) => (typeof each === "string" ? each : JSON.stringify(each)));
    run(this.kubectlCommand("apply", "-f", "-"), { input: `---\n${texts.join("\n---\n")}` });
  }

  /** Sends one request as the administrator, for a tenth of kubectl's CPU. PATCH is a merge patch. Throws unless it succeeds. */
  request<Reply = unknown>(method: string, path: string, body?: object): Reply {
    return JSON.parse(this.#send(method, path, body)) as Reply;
  }

  /** Returns a new token of an existing ServiceAccount, valid for an hour. */
  token(namespace: string, account: string, { audiences = [], pod }: TokenOptions = {}): string {
    const boundObjectRef = pod === undefined ? undefined : { apiVersion: "v1", kind: "Pod", name: pod };
    const path = `/api/v1/namespaces/${namespace}/serviceaccounts/${account}/token`;
    const spec = { audiences, boundObjectRef };
    return this.request<{ status: { token: string } }>("POST", path, { spec }).status.token;
  }

  /** Writes a kubeconfig with a token of an existing ServiceAccount, and returns its path. */
  kubeconfigOf(namespace: string, account: string, options: TokenOptions = {}): string {
    const name = [namespace, account, options.pod ?? "unbound"].join(".");
    return this.authority.kubeconfig(name, this.url, { token: this.token(namespace, account, options) });
  }

  /** Starts the processes that are not running, and waits until the API server is ready. */
  async resume(): Promise<void> {
    if (!this.#etcd?.running) {
      this.#etcd = new Background([...this.#enter, ...this.#etcdCommand()]);
      // The API server would wait for a second or more before it tries again.
      await waitFor("etcd to answer", () => this.#etcdctl("endpoint", "health"), startMaxMs);
    }
    if (!this.#server?.running)
      this.#server = new Background([...this.#enter, ...this.#serverCommand()], rareCollections);
    // A controller of the API server creates the namespace, and readiness does not include it.
    const isReady = () => this.#send("GET", "/readyz") && this.#send("GET", "/api/v1/namespaces/default");
    const server = this.#server;
    await waitFor("the API server to be ready", () => !server.running || isReady(), startMaxMs);
    if (!server.running) throw new Error(`kube-apiserver ended:\n${server.stderr.slice(-2000)}`);
  }

  /** Kills the API server and etcd. The data stays. */
  async stop(): Promise<void> {
    await this.#server?.killHard();
    await this.#etcd?.killHard();
  }

  async restart(): Promise<void> {
    await this.stop();
    await this.resume();
  }

  /** Signals kube-apiserver. After SIGSTOP, connections stay open and silent until SIGCONT. */
  signal(signal: NodeJS.Signals): void {
    this.#server?.kill(signal);
  }

  /** Saves etcd's current data, and returns the file. */
  saveSnapshot(): string {
    const file = join(mkdtempSync(join(this.directory, "snapshot-")), "etcd.db");
    this.#etcdctl("snapshot", "save", file);
    return file;
  }

  /** Restarts with the data of a snapshot, so resource versions go back. `etcdOnly` leaves the API server running. */
  async restore(file: string, { etcdOnly = false } = {}): Promise<void> {
    await (etcdOnly ? this.#etcd?.killHard() : this.stop());
    rmSync(join(this.directory, "etcd"), { recursive: true });
    this.#etcdctl("snapshot", "restore", file, ...this.#etcdIdentity());
    await this.resume();
  }

  log(): string {
    return this.#server?.stderr ?? "";
  }

  async dispose(): Promise<void> {
    await this.stop();
    rmSync(this.directory, { recursive: true, force: true });
  }

  #send(method: string, path: string, body?: object): string {
    const type = method === "PATCH" ? "application/merge-patch+json" : "application/json";
    const curl = ["curl", "-sSg", "--fail-with-body", "--noproxy", "*", "--max-time", "50", "-X", method];
    curl.push("--cacert", this.authority.own.certificateFile);
    curl.push("--cert", this.admin.certificateFile, "--key", this.admin.keyFile);
    if (body) curl.push("-H", `content-type: ${type}`, "--data-binary", "@-");
    return run([...this.#enter, ...curl, this.url + path], { input: body ? JSON.stringify(body) : "" });
  }

  get #etcdUrl(): string {
    return `http://127.0.0.1:${this.#port + 10_000}`;
  }

  get #etcdPeerUrl(): string {
    return `http://127.0.0.1:${this.#port + 20_000}`;
  }

  #etcdctl(...args: readonly string[]): string {
    return run([...this.#enter, "etcdctl", `--endpoints=${this.#etcdUrl}`, ...args], { env: etcdctlEnv });
  }

  #etcdIdentity(): string[] {
    return [
      "--name=default",
      `--data-dir=${join(this.directory, "etcd")}`,
      `--initial-advertise-peer-urls=${this.#etcdPeerUrl}`,
      `--initial-cluster=default=${this.#etcdPeerUrl}`,
    ];
  }

  #etcdCommand(): string[] {
    return [
      "etcd",
      ...this.#etcdIdentity(),
      `--listen-client-urls=${this.#etcdUrl}`,
      `--advertise-client-urls=${this.#etcdUrl}`,
      `--listen-peer-urls=${this.#etcdPeerUrl}`,
      "--heartbeat-interval=20",
      "--election-timeout=200",
      "--log-level=error",
    ];
  }

  #serverCommand(): string[] {
    const { hasControllers = false, flags = [] } = this.#options;
    const alone = ["--disable-admission-plugins=ServiceAccount", "--endpoint-reconciler-type=none"];
    return [
      this.#programs["kube-apiserver"],
      `--etcd-servers=${this.#etcdUrl}`,
      `--advertise-address=${this.#address}`,
      `--secure-port=${this.#port}`,
      `--service-cluster-ip-range=${serviceRanges.join(",")}`,
      `--tls-cert-file=${this.#serving.certificateFile}`,
      `--tls-private-key-file=${this.#serving.keyFile}`,
      `--client-ca-file=${this.authority.own.certificateFile}`,
      "--authorization-mode=Node,RBAC",
      "--enable-admission-plugins=NodeRestriction",
      "--allow-privileged",
      `--kubelet-client-certificate=${this.admin.certificateFile}`,
      `--kubelet-client-key=${this.admin.keyFile}`,
      "--kubelet-preferred-address-types=InternalIP",
      "--service-account-issuer=https://kubernetes.default.svc",
      `--service-account-key-file=${this.signer.certificateFile}`,
      `--service-account-signing-key-file=${this.signer.keyFile}`,
      ...(hasControllers ? [] : alone),
      ...flags,
    ];
  }
}
