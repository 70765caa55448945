/**
 * A real Nomad agent on a host of a lab, configured by the files of examples/nomad. Its tasks run with `raw_exec`.
 *
 * It has its own mounts and process ids, so that its tasks and mounts end with it, also after SIGKILL. It sees no
 * control groups, and therefore creates none. It asks no cloud for metadata, and nobody for updates.
 */
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { projectRoot } from "../rules/source-files.ts";
import { requireSandbox } from "../world.ts";
import { type Background, waitFor } from "./command.ts";
import type { Host } from "./host.ts";

export const nomadExamples = join(projectRoot, "examples/nomad");

const offline = { CHECKPOINT_DISABLE: "1" };

export interface NomadOptions {
  readonly program: string;
  /** Separate agents, because a client that starts with its server is often too early, and then waits 15 to 30 s. */
  readonly role: "server" | "client";
  /** Nomad's own ACL token for Heddle. */
  readonly token: string;
}

export interface Allocation {
  readonly ID: string;
  readonly JobID: string;
  readonly TaskGroup: string;
  readonly NodeName: string;
  readonly ClientStatus: string;
  readonly DesiredStatus: string;
  readonly TaskStates: Readonly<Record<string, TaskState>> | null;
  readonly NetworkStatus: {
    readonly Address: string;
    readonly AddressIPv6: string;
    readonly DNS: { readonly Servers: readonly string[] };
  };
  readonly AllocatedResources: {
    readonly Shared: { readonly Ports: readonly { readonly HostIP: string; readonly Value: number }[] };
  };
}

interface TaskState {
  readonly State: string;
  readonly Restarts: number;
  readonly Events: readonly { readonly Type: string; readonly DisplayMessage: string }[];
}

/**
 * Runs as the first process, which reaps the tasks, and starts the agent again after `restart`. /run/netns stays shared,
 * because Heddle must see the namespaces that Nomad creates. The second /sys is the machine's, with its control groups.
 */
const supervise = `
while umount -l /sys 2>/dev/null; do :; done
mount -t sysfs -o ro sysfs /sys
mount -t tmpfs tmpfs /var/lib
for start in 1 2 3; do "$@" & echo $! > "$TMPDIR/pid"; wait $! || true; done
`;

export class Nomad {
  readonly host: Host;
  readonly #program: string;
  readonly #directory: string;
  readonly #process: Background;

  constructor(host: Host, { program, role, token }: NomadOptions) {
    requireSandbox();
    this.host = host;
    this.#program = program;
    this.#directory = join(host.dataDir, "..", `nomad-${role}`);
    mkdirSync(this.#directory);
    const own = join(this.#directory, "lab.hcl");
    writeFileSync(own, this.#configuration(role === "server"));
    const unshare = [
      "unshare",
      "--mount",
      "--propagation",
      "unchanged",
      "--pid",
      "--kill-child",
      "--mount-proc",
    ];
    const files = [join(nomadExamples, "agent.hcl"), join(nomadExamples, "identity.hcl"), own];
    const agent = [program, "agent", ...files.flatMap((file) => ["-config", file])];
    const env = { CONSUL_HTTP_TOKEN: token, TMPDIR: this.#directory, ...offline };
    this.#process = host.start([...unshare, "sh", "-ec", supervise, "sh", ...agent], env);
  }

  #configuration(isServer: boolean): string {
    const { name, address, binDir, confDir } = this.host;
    return `
name                 = "${name}"
data_dir             = "${join(this.#directory, "data")}"
disable_update_check = true
log_level            = "trace"
ports { http = ${isServer ? 4646 : 4656} }
advertise {
  http = "${address}"
  rpc  = "${address}"
  serf = "${address}"
}
server {
  enabled          = ${isServer}
  bootstrap_expect = ${isServer ? 1 : 0}
  heartbeat_grace  = "5m"
}
client {
  enabled                  = ${!isServer}
  options = {
    "fingerprint.denylist" = "env_aws,env_gce,env_azure,env_digitalocean"
    "driver.allowlist"     = "raw_exec"
  }
  cni_path                 = "${binDir}"
  cni_config_dir           = "${confDir}"
  network_interface        = "eth0"
  cpu_total_compute        = 2000
  gc_disk_usage_threshold  = 100
  gc_inode_usage_threshold = 100
  template {
    wait {
      min = "100ms"
      max = "1s"
    }
  }
}
plugin "raw_exec" {
  config { enabled = true }
}
`;
  }

  /** Returns the lines of the agent's log that match a regular expression. */
  lines(pattern: string): string[] {
    return (
      (this.#process.stdout + this.#process.stderr).match(new RegExp(`^.*(?:${pattern}).*$`, "gm")) ?? []
    );
  }

  /** Runs a command of `nomad` that must succeed, and returns its output. */
  async run(args: readonly string[], env: Readonly<Record<string, string>> = {}): Promise<string> {
    const { status, stdout, stderr } = await this.host.runAsync([this.#program, ...args], {
      env: { ...offline, ...env },
    });
    if (status !== 0) throw new Error(`nomad ${args.join(" ")}: status ${status}\n${stdout}${stderr}`);
    return stdout;
  }

  /** Sends a request to the API of the server on this host, which costs much less than a command. */
  request(method: string, path: string, body?: object): string {
    const data = body ? ["-d", JSON.stringify(body)] : [];
    return this.host.run([
      "curl",
      "-sSf",
      "-m",
      "60",
      "-X",
      method,
      ...data,
      `http://127.0.0.1:4646/v1/${path}`,
    ]);
  }

  get<T>(path: string): T {
    return JSON.parse(this.request("GET", path)) as T;
  }

  /** Submits a job without waiting for it. A task for Docker runs with `raw_exec` instead. */
  async submit(job: string, ...options: readonly string[]): Promise<void> {
    const file = join(this.#directory, "job.nomad.hcl");
    writeFileSync(file, job.replace('"docker"', '"raw_exec"').replace(/^ *image += .*$/m, ""));
    await this.run(["job", "run", "-detach", ...options, file]);
  }

  /** Returns the allocations of a job that Nomad has not stopped. */
  allocations(namespace: string, job: string): Allocation[] {
    return this.get<Allocation[]>(`job/${job}/allocations?namespace=${namespace}`)
      .filter(({ DesiredStatus }) => DesiredStatus === "run")
      .map(({ ID }) => this.get<Allocation>(`allocation/${ID}`));
  }

  /** Waits until exactly so many allocations of the job run. Returns them in the order of their nodes. */
  running(namespace: string, job: string, count: number): Promise<Allocation[]> {
    return waitFor(`${count} allocations of ${job}`, () => {
      const all = this.allocations(namespace, job);
      const running = all.filter(({ ClientStatus }) => ClientStatus === "running");
      if (running.length !== count) throw new Error(all.map(eventsOf).join("\n"));
      return running.toSorted((a, b) => a.NodeName.localeCompare(b.NodeName));
    });
  }

  /** Returns the path of a file in the directory of an allocation on this node. */
  fileOf({ ID }: Allocation, path: string): string {
    return join(this.#directory, "data/alloc", ID, path);
  }

  /** Stops the agent and waits for the next one. Not by SIGKILL, after which Nomad forgets the networks of recent tasks. */
  async restart(): Promise<void> {
    const starts = () => this.lines("Nomad agent started").length;
    const before = starts();
    const pid = readFileSync(join(this.#directory, "pid"), "utf8").trim();
    const inside = ["nsenter", `--pid=/proc/${this.#process.pid}/ns/pid_for_children`];
    this.host.run([...inside, "sh", "-c", `kill -TERM ${pid}`]);
    await waitFor(`Nomad on ${this.host.name} to start again`, () => starts() > before);
  }
}

/** Returns the events of all tasks, as `nomad alloc status` words them. */
export function eventsOf({ TaskStates }: Allocation): string {
  const events = Object.values(TaskStates ?? {}).flatMap(({ Events }) => Events);
  return events.map(({ Type, DisplayMessage }) => `${Type}: ${DisplayMessage}`).join("\n");
}
