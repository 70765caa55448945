/**
 * A Debian machine with Docker and containers, a second LAN behind it, and a neighbour on its uplink. The neighbour is no
 * node, and uses the machine as its gateway to every address, even to 127.0.0.1.
 */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { waitFor } from "../lab/command.ts";
import type { Host } from "../lab/host.ts";
import type { PackagedHost, PackagedHosts } from "../lab/packaged-hosts.ts";
import { addressesOf, sh, withoutTypes } from "./machines.ts";
import type { Target } from "./scanner.ts";

const listen = `/usr/lib/heddle/node_modules/node-linux-${process.arch}/bin/node /srv/listener.mjs /srv/arrived`;
const mounts = ["/usr", "/lib", "/lib64", "/srv"].map((path) => `-v ${path}:${path}`).join(" ");
const lan = { host: ["10.8.0.1", "fd08::1"], server: ["10.8.0.2", "fd08::2"] };

/** The forms of `-p` in Docker's manual, each with its container and its port on the host. */
const published = [
  ["port on all addresses", "web", "", 7001],
  ["port on 0.0.0.0", "web", "0.0.0.0:", 7002],
  ["port on loopback", "web", "127.0.0.1:", 7003],
  ["port on the second LAN's address", "web", `${lan.host[0]}:`, 7004],
  ["port on [::]", "web", "[::]:", 7005],
  ["port on [::1]", "web", "[::1]:", 7006],
  ["port with host_binding_ipv4", "local", "", 7007],
  ["port of an internal network", "inner", "", 7008],
  ["port of Docker's bridge", "bridged", "", 7009],
] as const;

const networks = {
  shop: "",
  loopback: "-o com.docker.network.bridge.host_binding_ipv4=127.0.0.1",
  internal: "--internal",
};
const containers = {
  web: "shop",
  unpublished: "shop",
  local: "loopback",
  inner: "internal",
  bridged: "bridge",
  "unpublished-bridged": "bridge",
};

/** Whether the networks have IPv6, and how Docker publishes its ports. The `default` since version 27 is `ip6tables`. */
export type Ipv6Use = "none" | "proxy" | "ip6tables" | "default";

export class Site {
  readonly machine: PackagedHost;
  readonly neighbour: Host;
  readonly #hosts: PackagedHosts;
  readonly #server: Host;
  readonly #hasIpv6: boolean;
  #containers: Target[] = [];

  constructor(hosts: PackagedHosts, machine: PackagedHost, use: Ipv6Use) {
    this.#hosts = hosts;
    this.machine = machine;
    this.#hasIpv6 = use !== "none";
    const { name } = machine.host;
    const [ipv4, ipv6] = addressesOf(machine.host);
    this.neighbour = hosts.lab.addHost(`${name}-n`, 1);
    sh(
      this.neighbour,
      `ip route replace default via ${ipv4}; ip route replace default via ${ipv6}
      ip address flush lo; sysctl -qw net.ipv4.conf.all.route_localnet=1`,
    );
    this.#server = hosts.lab.addHost(`${name}-s`, 1);
    sh(this.#server, "ip link delete eth0");
    const listener = join(import.meta.dirname, "listener.ts");
    this.#server.start([process.execPath, listener, this.#arrivals]);
    machine.write("srv/listener.mjs", withoutTypes(listener));
    machine.write(
      "etc/systemd/system/listener.service",
      `[Service]\nExecStart=${listen}\n[Install]\nWantedBy=multi-user.target\n`,
    );
    const settings = {
      "storage-driver": "vfs",
      ...(use === "ip6tables" && { experimental: true, ip6tables: true }),
    };
    machine.write("etc/docker/daemon.json", JSON.stringify(settings));
    this.#wire();
  }

  startDocker(): void {
    this.machine.sh("systemctl enable --now listener docker; docker import /srv/box.tar box");
  }

  runContainers(driver: "bridge" | "heddle"): void {
    for (const [i, [name, options]] of Object.entries(networks).entries()) {
      const pools = [`10.5${i}.0.0/16`, ...(this.#hasIpv6 ? [`fd5${i}::/64`] : [])];
      const words = [options, this.#hasIpv6 ? "--ipv6" : "", ...pools.map((pool) => `--subnet ${pool}`)];
      if (driver === "heddle") {
        const isolation = name === "internal" ? "--policy internal" : "";
        this.machine.sh(`heddle network create ${name} ${isolation} --pool ${pools.join(" ")}`);
        words.push(`-d heddle --ipam-driver heddle -o heddle.network=${name}`);
      }
      this.machine.sh(`docker network create ${words.join(" ")} ${name}`);
    }
    for (const [name, network] of Object.entries(containers)) {
      const ports = published
        .filter(([, container, ip]) => container === name && (this.#hasIpv6 || !ip.startsWith("[")))
        .map(([, , ip, port]) => `-p ${ip}${port}:80 -p ${ip}${port}:80/udp`);
      this.machine.sh(
        `docker run -d --restart always --name ${name} --network ${network} ${ports.join(" ")} ${mounts} box ${listen}`,
      );
    }
  }

  /** Adds routes to the second LAN and to the neighbour's, with this machine as their gateway. */
  addRoutes(): void {
    const ranges = [
      "10.8.0.0/24",
      "10.77.1.0/24",
      ...(this.#hasIpv6 ? ["fd08::/64", "fd77:0:0:1::/64"] : []),
    ];
    const via = this.machine.host.name;
    for (const range of ranges)
      this.machine.sh(`heddle route add ${range} --via ${via} --network shop --nodes`);
  }

  /** Removes all but the containers of Docker's default bridge. */
  removeNetworks(): void {
    const names = Object.entries(containers).flatMap(([name, network]) => (network === "bridge" ? [] : name));
    this.machine.sh(`docker rm -f ${names.join(" ")}; docker network rm ${Object.keys(networks).join(" ")}`);
  }

  async reboot(): Promise<void> {
    await this.machine.shutDown();
    sh(this.#server, "ip link delete eth0");
    this.#hosts.lab.resetNetwork(this.machine.host);
    this.#wire();
    await this.machine.boot();
  }

  /** Waits until all containers listen, so that a closed port proves something, and notes their addresses. */
  async ready(): Promise<void> {
    const format =
      "{{.Name}} {{.State.Pid}} {{range .NetworkSettings.Networks}}{{.IPAddress}} {{.GlobalIPv6Address}}{{end}}";
    this.#containers = await waitFor(
      "the containers to listen",
      () => {
        const lines = this.machine.sh(`docker inspect -f '${format}' $(docker ps -aq)`).split("\n");
        const rows = lines.map((line) => line.trim().slice(1).split(" "));
        this.machine.sh(rows.map(([, pid]) => `grep -q :0050 /proc/${pid}/net/tcp6`).join("\n"));
        return rows.flatMap(([name, , ...ips]) => ips.map((ip): Target => [`container ${name}`, ip, 80]));
      },
      60_000,
    );
  }

  /** True if a container reaches another one, and the second LAN. */
  works(): boolean {
    const [, ip] = this.#containers.find(([name]) => name === "container unpublished") ?? [];
    const call = (to = "") => `docker exec web /bin/busybox nc -w 2 ${to} 80 | grep -q hello`;
    return this.machine.tryRun(["sh", "-c", `${call(ip)} && ${call(lan.server[0])}`]).status === 0;
  }

  /** Returns what the neighbour reaches, for example `second LAN udp6`. */
  async scan(): Promise<string[]> {
    const ofHost = addressesOf(this.machine.host);
    const at = (name: string, ips: readonly string[], port: number) =>
      ips.map((ip): Target => [name, ip, port]);
    const targets = [
      ...this.#containers,
      ...at("second LAN", lan.server, 80),
      ...at("program of the host", ofHost, 80),
      ...at("Heddle's API", [...ofHost, "127.0.0.1"], 8500),
      ...at("Heddle's server", ofHost, 8502),
      ...at("Heddle's DNS", [...ofHost, "127.0.0.1"], 8600),
      ...at("DNS of containers", [...ofHost, "169.254.1.1"], 53),
      ...published.flatMap(([name, , , port]) => [
        ...at(name, ofHost, port),
        ...at(`${name}, called at the second LAN's address`, lan.host, port),
        ...at(`${name}, called at 127.0.0.1`, ["127.0.0.1"], port),
      ]),
    ];
    this.machine.write("srv/arrived", "");
    const command = [process.execPath, join(import.meta.dirname, "scanner.ts"), JSON.stringify(targets)];
    const scanner = this.neighbour.start(command);
    await scanner.ended;
    return `${scanner.stdout}${readFileSync(this.#arrivals, "utf8")}`.split("\n").filter(Boolean);
  }

  get #arrivals(): string {
    return join(this.machine.root, "srv/arrived");
  }

  #wire(): void {
    const up = (link: string, [ipv4, ipv6]: readonly string[]) =>
      `sysctl -qw net.ipv6.conf.${link}.accept_dad=0; ip link set ${link} up
      ip address add ${ipv4}/24 dev ${link}; ip address add ${ipv6}/64 dev ${link} nodad`;
    const cable = `ip link add eth1 type veth peer name eth0 netns ${this.#server.netns}`;
    sh(this.machine.host, `${cable}; ${up("eth1", lan.host)}`);
    sh(
      this.#server,
      [up("eth0", lan.server), ...lan.host.map((ip) => `ip route add default via ${ip}`)].join("\n"),
    );
  }
}
