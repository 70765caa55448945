/**
 * A host with Docker 29, alone in a lab with its own outside. All such machines have the same addresses, so their views
 * compare as they are. An observer (observer.ts) runs at each place from which programs look outwards.
 */
import { once } from "node:events";
import { mkdirSync, writeFileSync } from "node:fs";
import { request } from "node:http";
import { join } from "node:path";
import { json } from "node:stream/consumers";
import type { Examination } from "../../host/index.ts";
import { sh, withoutTypes } from "../closed/machines.ts";
import { type Background, ready, waitFor } from "../lab/command.ts";
import { compiledDocker } from "../lab/compiled-runtimes.ts";
import { Engine, image } from "../lab/engine.ts";
import type { Host } from "../lab/host.ts";
import { Lab } from "../lab/lab.ts";
import { launchAgent } from "../lab/start.ts";
import type { Survey, View } from "./observer.ts";
import { dnsmasq, nameServers, startOutside } from "./outside.ts";

/** The Docker network of each container. `shop` has both families, and is Heddle's on a node. */
const networks = { "host's network": "host", "default bridge": "bridge", "own network": "shop" } as const;
export type Place = "host" | keyof typeof networks;
export const places = ["host", "host's network", "default bridge", "own network"] as const;

/** The scripts that configure the links `eth0` and `eth1`, and their other ends `up0` and `up1`. */
export interface Wiring {
  readonly host: string;
  readonly router?: string;
  /** The router advertises the prefix of `up0` in this mode of dnsmasq. */
  readonly advertises?: "slaac" | "static";
}

export const ipv4 = "ip address add 192.0.2.10/24 dev eth0; ip route add default via 192.0.2.1";
export const ipv6Route = "ip route add default via fe80::1 dev eth0";
export const ipv6 = `ip address add 2001:db8:1::10/64 dev eth0 nodad; ${ipv6Route}`;
export const dualStack: Wiring = { host: `${ipv4}; ${ipv6}` };

const observer = join(import.meta.dirname, "observer.ts");
const subnets = ["--ipv6", "--subnet", "10.50.0.0/16", "--subnet", "fd50::/64"];
/** Conntrack remembers the previous surveys, so each has a port of its own. */
let nextPort = 20_000;

export class Machine {
  readonly lab = new Lab();
  readonly host: Host;
  readonly engine: Engine;
  readonly config: string;
  readonly #sockets: string;
  #containers: (keyof typeof networks)[] = [];
  #advertiser: Background | undefined;
  #heddle: Background | undefined;

  static async open(wiring = dualStack): Promise<Machine> {
    const machine = new Machine();
    await startOutside(machine.lab);
    await machine.wire(wiring);
    machine.resolveBy(`nameserver ${nameServers.site}`);
    machine.host.start([process.execPath, observer, machine.#socketOf("host")]);
    return machine;
  }

  private constructor() {
    this.host = this.lab.addHost("machine", 1, { root: true });
    this.#sockets = join(this.lab.directory, "observers");
    this.config = join(this.lab.directory, "daemon.json");
    mkdirSync(this.#sockets);
    writeFileSync(this.config, "{}");
    const flags = [`--config-file=${this.config}`, "--storage-driver=vfs"];
    this.engine = new Engine(this.host, { release: compiledDocker, flags });
    // A new namespace inherits these from the real machine.
    sh(this.host, "sysctl -qw net.ipv4.ip_forward=0 net.ipv4.conf.all.rp_filter=2");
  }

  /** Replaces the links, so nothing remains of the previous wiring. */
  async wire({ host, router = "", advertises }: Wiring): Promise<void> {
    await this.#advertiser?.killHard();
    const links = [
      [0, "192.0.2.1"],
      [1, "203.0.113.1"],
    ] as const;
    const cables = links.map(
      ([n]) => `ip link delete eth${n} 2>/dev/null || true
        ip link add eth${n} address 02:00:00:00:0${n}:10 type veth peer name up${n} netns ${this.lab.router.netns}`,
    );
    sh(this.host, `${cables.join("\n")}\nip address flush lo scope global`);
    const gateways = links.map(
      ([
        n,
        ip,
      ]) => `ip link set up${n} addrgenmode none; ip link set up${n} up; ip address add ${ip}/24 dev up${n}
        for ip in fe80::1 2001:db8:${n + 1}::1; do ip address add $ip/64 dev up${n} nodad; done`,
    );
    sh(this.lab.router, [...gateways, router].join("\n"));
    if (advertises) {
      const range = `--dhcp-range=2001:db8:1::,${advertises}`;
      const options = ["--port=0", "--interface=up0", "--enable-ra", range, "--ra-param=up0,4,1800"];
      const advertiser = this.lab.router.start([...dnsmasq, ...options]);
      await waitFor("the router to advertise", () => advertiser.stderr.includes("started"));
      this.#advertiser = advertiser;
    }
    // Detection of duplicates takes seconds, and hosts solicit a router only after it.
    const detection = advertises
      ? ""
      : "sysctl -qw net.ipv6.conf.eth0.accept_dad=0 net.ipv6.conf.eth1.accept_dad=0";
    sh(this.host, `${detection}\nip link set eth0 up; ip link set eth1 up\n${host}`);
  }

  /** Containers get the file at their next start. */
  resolveBy(lines: string): void {
    this.host.run(["sh", "-c", "cat >/etc/resolv.conf"], { input: `${lines}\nsearch corp.example\n` });
  }

  async startHeddle(...options: readonly string[]): Promise<void> {
    const { host, engine } = this;
    await this.#heddle?.stop();
    const docker = ["--docker", engine.socketPath, "--docker-plugin-dir", engine.pluginDir];
    this.#heddle = host.start(host.heddle("up", "--data-dir", host.dataDir, "--json", ...docker, ...options));
    await ready(this.#heddle);
  }

  /** A node gets its own addresses in the pools when another node joins, and keeps them. Needs `--grpc`. */
  async meetAnotherNode(): Promise<void> {
    const { host } = this;
    const other = this.lab.addHost("other", 2);
    const { token } = JSON.parse(host.run(host.heddle("token", "create", "--json"))) as { token: string };
    const agent = launchAgent(other, { servers: ["192.0.2.10:8502"], token, options: ["--no-docker"] });
    const shown = ["ip", "-6", "address", "show", "heddle0", "scope", "global"];
    await waitFor("the node's own addresses", () => host.run(shown).includes("inet6"));
    await agent.stop();
  }

  /** Takes effect at the engine's next start. */
  installDns(): void {
    const files = ["--engine-config", this.config, "--plugin-dir", this.engine.specDir];
    this.host.run(this.host.heddle("docker", "install", "--dns", ...files));
  }

  async startDocker(where: readonly Place[]): Promise<void> {
    await this.engine.start();
    this.engine.loadImage();
    this.#containers = where.filter((place) => place !== "host");
    const driver = this.#heddle ? ["-d", "heddle", "--ipam-driver", "heddle"] : [];
    if (where.includes("own network")) await this.#docker("network", "create", ...driver, ...subnets, "shop");
    const files = ["/usr", "/lib", "/lib64", this.#sockets].map((path) => `${path}:${path}`);
    const program = join(this.#sockets, "observer.mjs");
    writeFileSync(program, withoutTypes(observer));
    const mounts = [...files, `${process.execPath}:/node`];
    for (const place of this.#containers) {
      const options = [`--name=${networks[place]}`, `--network=${networks[place]}`, "--stop-signal=KILL"];
      const command = [image, "/node", program, this.#socketOf(place)];
      await this.#docker("run", "-d", ...options, ...mounts.map((each) => `-v${each}`), ...command);
    }
  }

  async restartContainers(): Promise<void> {
    await this.#docker("restart", ...this.#containers.map((place) => networks[place]));
  }

  async restartDocker(): Promise<void> {
    await this.engine.stop();
    await this.engine.start();
    await this.restartContainers();
  }

  /** Temporary addresses are random, so the view calls them `temporary`. */
  async look(place: Place, survey: Omit<Survey, "port">): Promise<View> {
    const view = await waitFor(`the observer (${place})`, async () => {
      const asking = request({ socketPath: this.#socketOf(place), method: "POST", agent: false });
      const [response] = await once(asking.end(JSON.stringify({ ...survey, port: nextPort++ })), "response");
      return JSON.stringify(await json(response));
    });
    if (!this.#advertiser?.running) return JSON.parse(view);
    const temporary = this.host.run(["ip", "-6", "address", "show", "temporary"]).match(/(?<=inet6 )[^/]+/g);
    return JSON.parse(temporary ? view.replaceAll(new RegExp(temporary.join("|"), "g"), "temporary") : view);
  }

  async doctor(...options: readonly string[]): Promise<Examination["obstacles"]> {
    const { host } = this;
    const { stdout } = await host.runAsync(
      host.heddle("doctor", "--data-dir", host.dataDir, "--json", ...options),
    );
    return (JSON.parse(stdout) as Examination).obstacles;
  }

  async dispose(): Promise<void> {
    await this.engine.stop();
    await this.lab.dispose();
  }

  #socketOf(place: Place): string {
    return join(this.#sockets, `${places.indexOf(place)}.sock`);
  }

  async #docker(...args: readonly string[]): Promise<void> {
    const { status, stderr } = await this.engine.dockerAsync(...args);
    if (status !== 0) throw new Error(`docker ${args.join(" ")}: ${stderr}`);
  }
}
