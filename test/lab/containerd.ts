/** containerd with its CRI plugin on a host of a lab: storage, state and sockets of its own, without control groups. */
import { existsSync, mkdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { busyboxRoot } from "./busybox-root.ts";
import { type Background, run, tryRun, waitFor } from "./command.ts";
import { CriClient } from "./cri-client.ts";
import type { Host } from "./host.ts";
import { ociImage } from "./oci-image.ts";
import { linkPlugins, mountControlGroups } from "./podman.ts";

export const containerdImage = "registry.invalid/busybox:1";

export class Containerd {
  readonly cri: CriClient;
  readonly #host: Host;
  readonly #directory: string;
  readonly #process: Background;

  static async start(host: Host, program = "containerd"): Promise<Containerd> {
    const containerd = new Containerd(host, program);
    await waitFor("containerd to answer", () => {
      if (!containerd.#process.running) throw new Error(containerd.log());
      return containerd.#tryCtr("version").status === 0 || undefined;
    });
    const archive = ociImage(
      containerdImage,
      busyboxRoot(containerd.#directory),
      ["/bin/sleep", "inf"],
      containerd.#directory,
    );
    const { status, stderr } = containerd.#tryCtr("images", "import", archive);
    if (status !== 0) throw new Error(stderr);
    // The CRI plugin starts later than containerd's own API, and learns of images by events.
    await waitFor("the CRI plugin to know the image", () => containerd.cri.hasImage(containerdImage));
    return containerd;
  }

  private constructor(host: Host, program: string) {
    this.#host = host;
    this.#directory = join(host.dataDir, "containerd");
    mkdirSync(this.#directory, { recursive: true });
    mountControlGroups();
    linkPlugins(host.binDir);
    const at = (name: string) => join(this.#directory, name);
    writeFileSync(
      at("config.toml"),
      `version = 2
root = "${at("store")}"
state = "${at("state")}"
[grpc]
  address = "${this.#socketPath}"
[plugins."io.containerd.grpc.v1.cri"]
  sandbox_image = "${containerdImage}"
  disable_apparmor = true
  disable_cgroup = true
  restrict_oom_score_adj = true
  [plugins."io.containerd.grpc.v1.cri".containerd]
    snapshotter = "native"
  [plugins."io.containerd.grpc.v1.cri".cni]
    bin_dir = "${host.binDir}"
    conf_dir = "${host.confDir}"
`,
    );
    this.#process = host.start([program, "-c", at("config.toml")]);
    this.cri = new CriClient(this.#socketPath);
  }

  get #socketPath(): string {
    return join(this.#directory, "containerd.sock");
  }

  #tryCtr(...args: readonly string[]) {
    return this.#host.tryRun(["ctr", "-a", this.#socketPath, "-n", "k8s.io", ...args]);
  }

  log(): string {
    return this.#process.stderr;
  }

  /** Stops containerd, its shims and their containers, and removes their files. */
  async dispose(): Promise<void> {
    this.cri.close();
    await this.#process.stop();
    const mounts = run(["cat", "/proc/self/mounts"]).split("\n");
    for (const line of mounts.toReversed()) {
      const [, path = ""] = line.split(" ");
      if (path.startsWith(this.#directory)) tryRun(["umount", "-l", path]);
    }
    if (existsSync(this.#directory)) rmSync(this.#directory, { recursive: true, force: true });
  }
}
