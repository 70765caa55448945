/** A fabric whose hosts are nodes of a real Swarm. The first host is its manager. */
import { waitFor } from "./command.ts";
import { DockerFabric } from "./docker-fabric.ts";
import { taskImage } from "./engine.ts";
import type { Host } from "./host.ts";
import { componentsOf } from "./local-api.ts";

/** A node announces its plugins every 20 s, and a manager notices a lost node as late. */
const swarmWaitMs = 150_000;

/** Arguments of `docker service create`: a web server whose page is its host name. */
export const webServer = [
  taskImage,
  "/bin/sh",
  "-c",
  "cat /etc/hostname >/index.html; exec httpd -f -p 80 -h /",
];

/** The same for a client that logs `ok` per request, and `lost` if two attempts in a row have failed. */
export function webClient(name: string): string[] {
  const get = `/bin/busybox timeout 3 wget -qO /dev/null http://${name}/`;
  return [
    taskImage,
    "/bin/sh",
    "-c",
    `while :; do if ${get} || ${get}; then echo ok; else echo lost; fi; sleep 0.2; done`,
  ];
}

export class SwarmFabric extends DockerFabric {
  get manager(): Host {
    return this.host(0);
  }

  /** Also waits until each agent has noticed its engine. */
  override async start(...serverOptions: readonly string[]): Promise<void> {
    for (const host of this.hosts) this.engine(host).allowPlugins();
    await super.start(...serverOptions);
    for (const host of this.hosts) this.engine(host).tagTaskImage();
    const engineOf = (host: Host) =>
      componentsOf(host).find(({ name }) => name === "docker")?.details?.["engine"];
    for (const host of this.hosts)
      await waitFor(`the engine of ${host.name}`, () => engineOf(host) === "connected");
  }

  initSwarm(): void {
    this.docker(this.manager, "swarm", "init", "--advertise-addr", this.manager.address);
  }

  joinSwarm(host: Host, role: "worker" | "manager" = "worker"): void {
    const token = this.docker(this.manager, "swarm", "join-token", "-q", role);
    const own = ["--advertise-addr", host.address];
    this.docker(host, "swarm", "join", ...own, "--token", token, `${this.manager.address}:2377`);
  }

  nodeId(host: Host): string {
    return this.docker(host, "info", "-f", "{{.Swarm.NodeID}}");
  }

  /** The option that keeps a service on the host. */
  on(host: Host): string {
    return `--constraint=node.id==${this.nodeId(host)}`;
  }

  createService(name: string, ...args: readonly string[]): void {
    const defaults = ["-d", "--no-resolve-image", "--stop-signal=KILL", "--restart-delay=1s"];
    this.docker(this.manager, "service", "create", ...defaults, `--name=${name}`, ...args);
  }

  /** Returns the IDs of the service's running containers on the host. */
  tasks(host: Host, service: string): string[] {
    const filter = `label=com.docker.swarm.service.name=${service}`;
    return this.docker(host, "ps", "-q", "-f", filter).split("\n").filter(Boolean);
  }

  /** Waits for a running container of the service on the host. */
  task(host: Host, service: string): Promise<string> {
    return this.until(`a task of ${service} on ${host.name}`, () => this.tasks(host, service)[0]);
  }

  /** Returns the page that a container gets; undefined if it gets none. */
  get(host: Host, container: string, address: string): string | undefined {
    const wget = ["/bin/busybox", "timeout", "3", "wget", "-qO-", `http://${address}/`];
    const { status, stdout } = this.engine(host).tryDocker("exec", container, ...wget);
    return status === 0 ? stdout.trim() : undefined;
  }

  /** Returns the command that asks Docker's resolver of a container for the IPv4 addresses of a name. */
  digIn(host: Host, container: string, ...args: readonly string[]): string[] {
    const pid = this.docker(host, "inspect", "-f", "{{.State.Pid}}", container);
    return ["nsenter", "-n", "-t", pid, "dig", "+short", "@127.0.0.11", ...args];
  }

  resolve(host: Host, container: string, name: string): string[] {
    return (
      host.tryRun(this.digIn(host, container, "+tries=1", name)).stdout.match(/^[\d.]+$/gm) ?? []
    ).toSorted();
  }

  problems(host: Host) {
    return componentsOf(host).flatMap((row) => row.problems ?? []);
  }

  /** As `waitFor`, with the state of all tasks in its error. */
  until<T>(
    what: string,
    probe: () => Promise<T | undefined> | T | undefined,
    timeoutMs = swarmWaitMs,
  ): Promise<T> {
    return waitFor(what, probe, timeoutMs).catch((error: unknown) => {
      const ask = (...args: readonly string[]) => this.engine(this.manager).tryDocker(...args).stdout;
      const services = ask("service", "ls", "-q").split("\n").filter(Boolean);
      const format = "{{.Name}} {{.DesiredState}} {{.CurrentState}} {{.Error}}";
      throw new Error(
        `${String(error)}\n${ask("service", "ps", "--no-trunc", "--format", format, ...services)}`,
      );
    });
  }

  /** Leaves the Swarm first, which would otherwise replace the removed containers. */
  override async dispose(): Promise<void> {
    await Promise.all(this.hosts.map((host) => this.engine(host).dockerAsync("swarm", "leave", "--force")));
    await super.dispose();
  }
}
