/**
 * A Kubernetes node on a host of a lab: containerd, the kubelet and kube-proxy, in namespaces and a control group of their own.
 *
 * The node's root is an overlay of this machine's root, and its disk is a memory file system that survives a power cut.
 * One shell is its first process, so killing that shell ends all services and pods at once. The machine's settings under
 * /proc/sys are read-only.
 */
import { copyFileSync, existsSync, mkdirSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { type Background, run, runAsync, tryRun, waitFor } from "../command.ts";
import { inControlGroup, mountHierarchies, removalOfGroup } from "../control-groups.ts";
import type { Host } from "../host.ts";
import { programs } from "../programs.ts";
import { type ApiServer, rareCollections } from "./api-server.ts";
import { credentialsOf } from "./authority.ts";
import { toolsImage } from "./images.ts";

export interface NodeSpec {
  readonly host: Host;
  readonly api: ApiServer;
  readonly podRanges: readonly string[];
  readonly dnsAddress: string;
  readonly proxyMode: "iptables" | "nftables";
  /** Archives that a new disk gets. */
  readonly images: readonly string[];
}

const bootMaxMs = 240_000;
let nodeCount = 0;

export class KubernetesNode {
  readonly host: Host;
  readonly name: string;
  readonly address: string;
  readonly address6: string;
  readonly #spec: NodeSpec;
  readonly #disk: string;
  readonly #group = `node-${process.pid}-${nodeCount++}`;
  #first: Background | undefined;
  #hasDisk = false;

  constructor(spec: NodeSpec) {
    this.#spec = spec;
    this.host = spec.host;
    this.name = spec.host.name;
    this.address = spec.host.address;
    this.address6 = this.address.replace(/^10\.77\.(\d+)\./, "fd77:0:0:$1::");
    this.#disk = join(spec.host.dataDir, "disk");
  }

  get isOn(): boolean {
    return this.#first?.running ?? false;
  }

  /** Command prefix that runs a program on the node, with its files and processes. Valid until the power is cut. */
  get enter(): readonly string[] {
    if (!this.#first) throw new Error(`enter ${this.name}: the node is off`);
    const { pid } = this.#first;
    return [
      "nsenter",
      `--target=${pid}`,
      "--net",
      "--mount",
      "--uts",
      `--pid=/proc/${pid}/ns/pid_for_children`,
    ];
  }

  /** Returns the path of the network namespace that has the address, as the test sees it. */
  namespaceOf(address: string): string {
    const folder = `/proc/${this.#first?.pid}/root/run/netns`;
    const hasAddress = (path: string) =>
      tryRun(["nsenter", `--net=${path}`, "ip", "-o", "address", "show", "to", address]).stdout !== "";
    const path = readdirSync(folder)
      .map((name) => join(folder, name))
      .find(hasAddress);
    if (!path) throw new Error(`no pod on ${this.name} has the address ${address}`);
    return path;
  }

  run(command: readonly string[]): string {
    return run([...this.enter, ...command]);
  }

  /** Resolves when containerd has the images and the kubelet is starting. */
  async boot(): Promise<void> {
    const isNew = !this.#hasDisk;
    if (isNew) this.#format();
    const booted = join(this.#disk, "var/log/booted");
    rmSync(booted, { force: true });
    const { kubelet, "kube-proxy": proxy } = programs("kubelet", "kube-proxy");
    const namespaces = ["unshare", "--uts", "--ipc", "--pid", "--fork", "--kill-child"];
    const addresses = `${this.address},${this.address6}`;
    const first = this.host.start(
      [
        ...inControlGroup(this.#group),
        ...namespaces,
        "sh",
        "-ec",
        firstProcess,
        "sh",
        this.#disk,
        this.name,
        addresses,
        kubelet,
        proxy,
      ],
      rareCollections,
    );
    this.#first = first;
    await waitFor(`${this.name} to boot`, () => !first.running || existsSync(booted), bootMaxMs);
    if (!first.running) throw new Error(`boot ${this.name}: ${first.stderr}`);
    if (!isNew) return;
    for (const archive of this.#spec.images) await this.loadImage(archive);
    writeFileSync(join(this.#disk, "var/lib/has-images"), "");
  }

  async loadImage(archive: string): Promise<void> {
    const ctr = [...this.enter, "ctr", "--namespace=k8s.io", "images", "import", "-"];
    const command = ["sh", "-c", 'exec "$@" < "$0"', archive, ...ctr];
    const { status, stderr } = await runAsync(command, { timeoutMs: bootMaxMs });
    if (status !== 0) throw new Error(`load an image on ${this.name}: ${stderr}`);
  }

  /** Ends all processes of the node at once. */
  async kill(): Promise<void> {
    await this.#first?.killHard();
    this.#first = undefined;
    const { status, stderr } = await runAsync(removalOfGroup(this.#group));
    if (status !== 0) throw new Error(`remove the control groups of ${this.name}: ${stderr.slice(-1000)}`);
  }

  /** Discards the disk of a node that is off. The next boot sets the node up again. */
  wipe(): void {
    if (this.#hasDisk) run(["umount", "--lazy", this.#disk]);
    this.#hasDisk = false;
  }

  #format(): void {
    const at = (path: string) => join(this.#disk, path);
    mkdirSync(this.#disk, { recursive: true });
    run(["mount", "-t", "tmpfs", "disk", this.#disk]);
    this.#hasDisk = true;
    for (const folder of ["upper", "work", "root", "opt/cni/bin", "etc/cni/net.d", ...ownFolders])
      mkdirSync(at(folder), { recursive: true });
    // containerd 1.6 calls this plugin for every pod.
    copyFileSync("/usr/lib/cni/loopback", at("opt/cni/bin/loopback"));

    const { authority, url, kubeconfig } = this.#spec.api;
    const keys = authority.issue(this.name, `/O=system:nodes/CN=system:node:${this.name}`);
    const copies = {
      "ca.crt": authority.own.certificateFile,
      "node.crt": keys.certificateFile,
      "node.key": keys.keyFile,
      "kubelet.conf": authority.kubeconfig(this.name, url, credentialsOf(keys)),
      "kube-proxy.conf": kubeconfig,
    };
    for (const [name, from] of Object.entries(copies)) copyFileSync(from, at(`etc/kubernetes/${name}`));
    writeFileSync(at("etc/kubernetes/containerd.toml"), containerdConfig);
    writeFileSync(at("etc/kubernetes/kubelet.json"), JSON.stringify(kubeletConfig(this.#spec)));
    writeFileSync(at("etc/kubernetes/kube-proxy.json"), JSON.stringify(proxyConfig(this.#spec)));
  }
}

/** These start empty, so that the node sees no runtime, network or Heddle of the machine. */
const ownFolders = ["var/lib", "var/log", "opt", "etc/cni", "etc/heddle", "etc/kubernetes"];

/** A kubelet does not start unless it can write these, so it gets copies. */
const kubeletSettings = [
  "kernel/keys/root_maxbytes",
  "kernel/keys/root_maxkeys",
  "kernel/panic",
  "kernel/panic_on_oops",
  "vm/overcommit_memory",
  "vm/panic_on_oom",
];

const containerdConfig = `version = 2
[plugins."io.containerd.grpc.v1.cri"]
  sandbox_image = "${toolsImage}"
  disable_apparmor = true
  restrict_oom_score_adj = true
`;

function kubeletConfig({ dnsAddress }: NodeSpec): object {
  return {
    apiVersion: "kubelet.config.k8s.io/v1beta1",
    kind: "KubeletConfiguration",
    authentication: { anonymous: { enabled: false }, x509: { clientCAFile: "/etc/kubernetes/ca.crt" } },
    tlsCertFile: "/etc/kubernetes/node.crt",
    tlsPrivateKeyFile: "/etc/kubernetes/node.key",
    clusterDomain: "cluster.local",
    clusterDNS: [dnsAddress],
    cgroupDriver: "cgroupfs",
    failCgroupV1: false,
    failSwapOn: false,
    evictionHard: { "memory.available": "1Mi", "nodefs.available": "0%", "imagefs.available": "0%" },
    localStorageCapacityIsolation: false,
    // With this gate, the kubelet starts even if it cannot open /dev/kmsg or raise its limits.
    featureGates: { KubeletInUserNamespace: true },
  };
}

function proxyConfig({ host, podRanges, proxyMode }: NodeSpec): object {
  return {
    apiVersion: "kubeproxy.config.k8s.io/v1alpha1",
    kind: "KubeProxyConfiguration",
    clientConnection: { kubeconfig: "/etc/kubernetes/kube-proxy.conf" },
    hostnameOverride: host.name,
    mode: proxyMode,
    clusterCIDR: podRanges.join(","),
    // The size of the conntrack table belongs to the machine.
    conntrack: { maxPerCore: 0, min: 0 },
  };
}

/** `$1`: the disk, `$2`: the node's name, `$3`: its addresses, `$4`: the kubelet, `$5`: kube-proxy. */
const firstProcess = `
cd "$1"
mount -t overlay -o lowerdir=/,upperdir=upper,workdir=work overlay root
for folder in ${ownFolders.join(" ")}; do
  mkdir -p root/$folder
  mount --bind $folder root/$folder
done
cd root
touch usr/local/bin/kubelet usr/local/bin/kube-proxy
mount --bind "$4" usr/local/bin/kubelet
mount --bind "$5" usr/local/bin/kube-proxy
mount -t proc proc proc
for folder in fs kernel vm; do mount --bind -o ro proc/sys/$folder proc/sys/$folder; done
mount --rbind /dev dev
mount -t sysfs -o ro sysfs sys
for folder in run tmp; do mount -t tmpfs tmpfs $folder; done
for name in ${kubeletSettings.join(" ")}; do
  copy=$(mktemp -p run)
  cat proc/sys/$name > $copy
  mount --bind $copy proc/sys/$name
done
pivot_root . mnt
cd /
umount -l /mnt
${mountHierarchies}
mount --make-rshared /

hostname "$2"
rm -f /etc/resolv.conf /etc/machine-id
echo "nameserver 10.77.1.1" > /etc/resolv.conf
echo "$2" | md5sum | cut -c-32 > /etc/machine-id

unset TMPDIR XDG_RUNTIME_DIR
export PATH=/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
supervise() { while :; do "$@" >> /var/log/$1.log 2>&1 || sleep 1; done & }
cd /etc/kubernetes
supervise containerd --config containerd.toml
until [ -S /run/containerd/containerd.sock ] && ctr version > /dev/null; do sleep 0.1; done
touch /var/log/booted
# Otherwise the kubelet would try to pull the images of its pods, and pause after each failure.
until [ -e /var/lib/has-images ]; do sleep 0.1; done
supervise kubelet --config kubelet.json --kubeconfig kubelet.conf --node-ip "$3"
supervise kube-proxy --config kube-proxy.json
wait
`;
