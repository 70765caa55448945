/**
 * A real Docker Engine on a host of a lab: its own mount namespace, directories and socket, started, killed
 * and queried through its command line. `/run/docker` is its own too, since plugins are found there. The
 * mounts outlive the engine, as those of a machine do: live restore finds its containers' namespaces again.
 * All of it ends with the sandbox.
 *
 * Uses the dockerd of the option `release`, or else the one that `HEDDLE_TEST_DOCKER` names, with a `docker-proxy` beside it,
 * or else Debian's.
 * `DOCKER_FIREWALL_BACKEND=nftables` is passed on to it.
 */
import { existsSync, mkdirSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import type { CacheEntry } from "./cache.ts";
import { type Background, type Finished, run, tryRun, waitFor } from "./command.ts";
import { mountHierarchies } from "./control-groups.ts";
import type { Host } from "./host.ts";

/** The image that `loadImage` makes: busybox with links for its programs. */
export const image = "busybox:lab";
/** The same for Swarm, which tries to pull the image of each task. This registry refuses at once. */
export const taskImage = `localhost:1/${image}`;
const applets = [
  "sh",
  "sleep",
  "httpd",
  "nslookup",
  "wget",
  "cat",
  "test",
  "rm",
  "touch",
  "echo",
  "ip",
  "true",
];

export interface EngineOptions {
  /** Additional dockerd flags. */
  readonly flags?: readonly string[];
  /** A Docker of compiled-runtimes.ts. Its other firewall backend needs the flag `--firewall-backend=nftables`. */
  readonly release?: CacheEntry | undefined;
}

/** Docker retries each call to an unavailable plugin for up to 30 s, and a stop makes three calls. */
const timeoutMs = 100_000;
/** An engine allows 10 s for its containers to stop, and 5 s more for itself. */
const stopMs = 20_000;

/**
 * Each start of a container runs dockerd again as a helper, and half of that run would be Go's garbage collection. Benchmarks
 * keep the default, because they measure Docker as users run it.
 */
const env = process.env["VITEST"] ? { GOGC: "400" } : {};

/** Debian's runc refuses a container that asks for a time namespace. */
export const besideOldRunc = ["--feature=time-namespaces=false"];

/** That flag does not apply to managed plugins, so this program stands in front of runc. It is the first entry of PATH. */
const runcWithoutTime = `#!/bin/sh
for word; do [ "$before" != --bundle ] || sed -i 's/,{"type":"time"}//' "$word/config.json"; before=$word; done
PATH=\${PATH#*:} exec runc "$@"
`;

export class Engine {
  readonly host: Host;
  readonly socketPath: string;
  /** The engine's plugin directory, as seen from outside its mount namespace. */
  readonly pluginDir: string;
  /** The engine's /etc/docker/plugins, as seen from outside its mount namespace. */
  readonly specDir: string;
  readonly #directory: string;
  readonly #flags: readonly string[];
  #program = process.env["HEDDLE_TEST_DOCKER"];
  #releaseFlags: readonly string[] = [];
  #env: Readonly<Record<string, string>> = env;
  #room: Background | undefined;
  #process: Background | undefined;

  constructor(host: Host, { flags = [], release }: EngineOptions = {}) {
    this.host = host;
    this.#directory = join(host.dataDir, "..", "docker");
    this.socketPath = join(this.#directory, "docker.sock");
    this.pluginDir = join(this.#directory, "run", "plugins");
    this.#flags = flags;
    if (release) this.install(release);
    this.specDir = join(this.#directory, "spec");
    const etc = ["etc/docker/plugins", "etc-work"].map((name) => join(this.#directory, name));
    for (const each of [this.pluginDir, this.specDir, ...etc]) mkdirSync(each, { recursive: true });
  }

  /** Takes effect at the next start. */
  install(release: CacheEntry): void {
    this.#program = join(release.path, "dockerd");
    this.#releaseFlags = besideOldRunc;
  }

  /** Lets a recent engine start managed plugins with Debian's runc, from its next start on. */
  allowPlugins(): void {
    const folder = join(this.#directory, "bin");
    mkdirSync(folder, { recursive: true });
    writeFileSync(join(folder, "runc"), runcWithoutTime, { mode: 0o755 });
    this.#env = { ...env, PATH: `${folder}:${process.env["PATH"]}` };
  }

  /** Resolves when its API answers. */
  async start(): Promise<void> {
    const at = (name: string) => join(this.#directory, name);
    // Orphans are not reaped in the sandbox: a killed containerd would look alive by its pid file.
    for (const name of ["pid", "exec/containerd/containerd.pid"]) rmSync(at(name), { force: true });
    const program = this.#program;
    const dockerd = [
      program ?? "dockerd",
      ...(program === undefined ? [] : [`--userland-proxy-path=${join(dirname(program), "docker-proxy")}`]),
      `--data-root=${at("data")}`,
      `--exec-root=${at("exec")}`,
      `--host=unix://${this.socketPath}`,
      `--pidfile=${at("pid")}`,
      ...this.#releaseFlags,
      ...this.#flags,
    ];
    this.#room ??= await this.#makeRoom();
    const process = this.host.start(
      ["nsenter", `--mount=/proc/${this.#room.pid}/ns/mnt`, ...dockerd],
      this.#env,
    );
    this.#process = process;
    await waitFor(
      "the Docker Engine to answer",
      () => !process.running || this.tryDocker("version").status === 0,
    );
    if (!process.running) throw new Error(`start the Docker Engine: ${process.stderr.slice(-2000)}`);
  }

  /** Holds the mounts. */
  async #makeRoom(): Promise<Background> {
    const at = (name: string) => join(this.#directory, name);
    const steps = [
      "mount --make-rprivate /",
      mountHierarchies,
      "mkdir -p /run/docker",
      `mount --bind ${at("run")} /run/docker`,
      `mount -t overlay -o lowerdir=/etc,upperdir=${at("etc")},workdir=${at("etc-work")} etc /etc`,
      `mount --bind ${this.specDir} /etc/docker/plugins`,
      `touch ${at("room")}`,
      "exec sleep infinity",
    ];
    const room = this.host.start(["unshare", "--mount", "sh", "-ec", steps.join("\n")]);
    await waitFor("the mounts of an engine", () => {
      if (!room.running) throw new Error(room.stderr);
      return existsSync(at("room")) || undefined;
    });
    return room;
  }

  /** Kills dockerd and containerd. Containers may or may not survive. */
  async killHard(): Promise<void> {
    await this.#process?.killHard();
  }

  /** Stops the engine gracefully and waits. Its containers stop too, unless live restore is on. */
  async stop(): Promise<void> {
    await this.#process?.stop(stopMs);
  }

  docker(...args: readonly string[]): string {
    return run(["docker", "-H", `unix://${this.socketPath}`, ...args], { timeoutMs, env }).trim();
  }

  tryDocker(...args: readonly string[]): Finished {
    return tryRun(["docker", "-H", `unix://${this.socketPath}`, ...args], { timeoutMs, env });
  }

  /** Does not block this process, so that several commands can run at once. */
  dockerAsync(...args: readonly string[]): Promise<Finished> {
    return this.host.runAsync(["docker", "-H", `unix://${this.socketPath}`, ...args], { timeoutMs, env });
  }

  loadImage(): void {
    const root = join(this.#directory, "root");
    mkdirSync(join(root, "bin"), { recursive: true });
    run(["cp", "/bin/busybox", join(root, "bin/busybox")]);
    for (const applet of applets) run(["ln", "-sf", "busybox", join(root, "bin", applet)]);
    const docker = `docker -H unix://${this.socketPath} import - ${image}`;
    run(["sh", "-ec", `tar -C ${root} -c . | ${docker}`]);
  }

  /** Call it after `loadImage`. */
  tagTaskImage(): void {
    this.docker("tag", image, taskImage);
  }

  log(): string {
    return this.#process?.stderr ?? "";
  }
}
