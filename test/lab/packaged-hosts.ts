/**
 * Debian 13 machines with Heddle's package, Docker, podman and etcd, all run by systemd with the units of their packages.
 * A machine that boots again has its files, and nothing else of its previous life.
 */
import { copyFileSync, mkdirSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import type { CacheEntry } from "./cache.ts";
import { DebianMachine } from "./debian-machine.ts";
import { debianPackage } from "./debian-package.ts";
import { containerDebian } from "./debian-root.ts";
import { besideOldRunc } from "./engine.ts";
import { Lab } from "./lab.ts";

/** Makes the file system of a container: busybox, and a page for its web server. */
const makeImage = `
mkdir -p /srv/box/bin /srv/box/www
cp /bin/busybox /srv/box/bin
for applet in sh httpd wget sleep; do ln -s busybox /srv/box/bin/$applet; done
echo hello >/srv/box/www/index.html
tar -C /srv/box -cf /srv/box.tar .`;

/** The machines have cgroups without controllers, and their files are on an overlay already. */
const engineSettings = {
  "etc/docker/daemon.json": JSON.stringify({ "storage-driver": "vfs" }),
  "etc/containers/storage.conf":
    '[storage]\ndriver = "vfs"\nrunroot = "/run/containers/storage"\ngraphroot = "/var/lib/containers/storage"\n',
  "etc/containers/containers.conf":
    '[containers]\npids_limit = 0\ndefault_ulimits = []\n[engine]\nruntime = "runc"\n',
};

export class PackagedHost extends DebianMachine {
  write(path: string, text: string): void {
    const file = join(this.root, path);
    mkdirSync(dirname(file), { recursive: true });
    writeFileSync(file, text);
  }

  configure(settings: Readonly<Record<string, string>>): void {
    const lines = Object.entries(settings).map(([key, value]) => `${key}: "${value}"\n`);
    this.write("etc/heddle/heddle.yaml", lines.join(""));
  }

  /** Replaces Debian's dockerd by that of compiled-runtimes.ts. It takes effect at the engine's next start. */
  installDocker(release: CacheEntry, ...flags: readonly string[]): void {
    for (const name of ["dockerd", "docker-proxy"]) {
      const file = join(this.root, "usr/sbin", name);
      // A running program cannot be overwritten.
      rmSync(file);
      copyFileSync(join(release.path, name), file);
    }
    this.write("etc/default/docker", `DOCKER_OPTS="${[...besideOldRunc, ...flags].join(" ")}"\n`);
  }

  /** Runs a command line that must succeed. */
  sh(line: string): string {
    return this.run(["sh", "-ec", line], { timeoutMs: 200_000 }).trim();
  }

  /** Uses the machine's own programs, because nft 1.0.6 crashes when it lists the sets of a later nft. */
  snapshot(): string[] {
    return this.host.snapshot(this);
  }

  property(unit: string, name: string): string {
    return this.sh(`systemctl show --value --property=${name} ${unit}`);
  }
}

export class PackagedHosts {
  readonly lab: Lab;
  readonly #hosts: PackagedHost[] = [];
  readonly #package: () => Promise<string>;

  /** A benchmark brings its own package, because the default belongs to a run of the tests. */
  constructor(packageFile = debianPackage, lab = new Lab()) {
    this.lab = lab;
    this.#package = packageFile;
  }

  /** Returns a running machine with the package installed and nothing enabled. `/srv/box.tar` is an image to import. */
  async add(name: string, segment = 1): Promise<PackagedHost> {
    const machine = new PackagedHost(this.lab.addHost(name, segment), containerDebian);
    this.#hosts.push(machine);
    for (const [path, text] of Object.entries(engineSettings)) machine.write(path, text);
    const [, file] = await Promise.all([machine.boot(), this.#package()]);
    copyFileSync(file, join(machine.root, "srv/heddle.deb"));
    machine.sh(`dpkg --install /srv/heddle.deb\n${makeImage}`);
    return machine;
  }

  async powerOn(machine: PackagedHost): Promise<void> {
    this.lab.resetNetwork(machine.host);
    await machine.boot();
  }

  async dispose(): Promise<void> {
    for (const machine of this.#hosts) await machine.dispose();
    await this.lab.dispose();
  }
}
