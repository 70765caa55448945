/**
 * The programs that a purpose needs, and the Debian packages that provide them. A package is installed only
 * if its program is missing, so Docker CE serves as well as docker.io. No package is removed, and no service
 * is started (policy-rc.d, as on Debian's own build machines).
 */
import { spawnSync } from "node:child_process";
import { accessSync, constants, existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { delimiter, join } from "node:path";

export type Purpose = "run" | "demo" | "shop" | "quick" | "test" | "vm" | "bench";

interface Need {
  readonly name: string;
  /** A program, or the path of a file. */
  readonly provides: string;
  readonly why: string;
}

const need = (name: string, provides: string, why: string): Need => ({ name, provides, why });

const nftables = need("nftables", "nft", "loads Heddle's packet filter rules");
const netbase = need("netbase", "/etc/protocols", "has the names of the protocols in these rules");
const curl = need("curl", "curl", "calls the HTTP API");
const dig = need("bind9-dnsutils", "dig", "sends DNS queries");
const iproute = need("iproute2", "ip", "creates network namespaces");
const busybox = need("busybox-static", "busybox", "runs in containers");
const iptables = need("iptables", "iptables", "loads Docker's packet filter rules");
const strace = need("strace", "strace", "delays flushes, as a slow or stalled disk does");
const dnsmasq = need("dnsmasq-base", "dnsmasq", "is an upstream DNS server, and a peer in benchmarks");
const etcd = need("etcd-server", "etcd", "is a store for several servers");
const ping = need("iputils-ping", "ping", "shows that containers reach each other");
const bird = need("bird2", "bird", "speaks BGP with routers");
const procps = need("procps", "sysctl", "reads the kernel's settings");
const cniPlugins = need(
  "containernetworking-plugins",
  "/usr/lib/cni/bridge",
  "are chained with Heddle's CNI plugin",
);

/** Since Debian 13, docker.io only recommends its client. Debian 12 and Ubuntu have no such package. */
const osRelease = existsSync("/etc/os-release") ? readFileSync("/etc/os-release", "utf8") : "";
const hasDockerCli = /^ID=debian$/m.test(osRelease) && !/^VERSION_ID="1[0-2]"$/m.test(osRelease);
const docker = [
  need("docker.io", "dockerd", "starts containers on Heddle's networks"),
  ...(hasDockerCli ? [need("docker-cli", "docker", "is Docker's command line")] : []),
];

/** The paths of its programs have the number of the release. */
const postgresql = need("postgresql", "/usr/share/doc/postgresql", "is the database that Patroni runs");

const conntrack = need("conntrack", "conntrack", "lists tracked connections");
const ipset = need("ipset", "ipset", "creates the sets that rules of iptables look up");

const wireguard = [
  need("wireguard-go", "wireguard-go", "runs WireGuard where the kernel has none"),
  need("wireguard-tools", "wg", "reads and configures WireGuard devices"),
];

const distance = [need("vde-wirefilter", "wirefilter", "delays the packets of a simulated site's link")];

const compiler = [
  need("gcc", "gcc", "builds small programs that tests start"),
  need("libc6-dev", "/usr/include/stdio.h", "has the C headers for these programs"),
];

const jobs = [
  need("mmdebstrap", "mmdebstrap", "creates Debian systems for machines and containers"),
  need("maven", "mvn", "downloads HDFS"),
];

const demo = [
  nftables,
  netbase,
  curl,
  dig,
  iproute,
  busybox,
  ping,
  need("tcpdump", "tcpdump", "shows the packets between hosts"),
  procps,
];

/** The packages of `npm test`. */
const quick = [...demo, cniPlugins];

const needs: Readonly<Record<Purpose, readonly Need[]>> = {
  run: [nftables, netbase, curl, dig],
  demo,
  shop: [...demo, etcd],
  quick,
  test: [
    ...quick,
    dnsmasq,
    etcd,
    need("etcd-client", "etcdctl", "administers etcd"),
    ...wireguard,
    ...distance,
    ...docker,
    iptables,
    need("podman", "podman", "starts containers on Heddle's networks by CNI"),
    need("containerd", "containerd", "starts pods on Heddle's networks by CNI"),
    need("crun", "crun", "runs podman's containers"),
    need("unbound", "unbound", "is a resolver in front of Heddle"),
    need("knot-dnsutils", "kdig", "sends DNS queries over TLS"),
    need("docker-compose", "docker-compose", "starts docker-compose.yml"),
    need("haproxy", "haproxy", "balances load over the services in DNS"),
    need("patroni", "patroni", "elects a primary through Consul while a site moves to Heddle"),
    need("python3-consul", "/usr/lib/python3/dist-packages/consul", "is Patroni's client for Consul"),
    postgresql,
    strace,
    need("faketime", "faketime", "gives each host of a test its own wall clock"),
    need("openssl", "openssl", "creates certificates"),
    need("qemu-user-static", "qemu-aarch64-static", "runs the CNI plugin of the other architecture"),
    need("nginx-light", "nginx", "is a web server to compare with"),
    need("redis-server", "redis-server", "forms a cluster whose members know each other by address"),
    need("redis-tools", "redis-cli", "creates and queries that cluster"),
    need("chromium", "chromium", "opens the web page"),
    need("prometheus", "prometheus", "discovers services and reads metrics"),
    ...compiler,
    need("clang", "clang", "compiles the fast path, to compare it with the committed object"),
    need("libbpf-dev", "/usr/include/bpf/bpf_helpers.h", "has the C headers for the fast path"),
    need("ethtool", "ethtool", "turns off checksum offloads, so that Linux verifies checksums"),
    need("default-jre-headless", "java", "resolves names as Hadoop does"),
    need("musl-tools", "musl-gcc", "links these programs statically"),
    need("rpm", "rpmbuild", "builds and reads RPM packages"),
    need("gpg", "gpg", "signs those packages"),
    need("gpg-agent", "gpg-agent", "keeps the key for that"),
    ...jobs,
    need("systemd", "systemd-analyze", "checks units"),
    need("man-db", "man", "reads the manual page"),
    bird,
    need("git", "git", "builds the previous release from the history"),
    need("frr", "vtysh", "is a second BGP router"),
    conntrack,
    ipset,
    need("zbar-tools", "zbarimg", "reads the QR codes of peers"),
    need("age", "age", "encrypts backups"),
    need("rclone", "rclone", "copies backups to another place"),
    need("zsh", "zsh", "completes commands"),
    need("fish", "fish", "completes commands"),
  ],
  vm: [
    ...demo,
    ...wireguard,
    ...compiler,
    conntrack,
    iptables,
    ipset,
    ...docker,
    need("xz-utils", "xz", "unpacks the kernel's modules"),
    need("nfs-kernel-server", "rpc.nfsd", "exports a folder that a host mounts through a route"),
    need("qemu-system-x86", "qemu-system-x86_64", "boots a kernel of Debian"),
  ],
  bench: [
    nftables,
    strace,
    netbase,
    curl,
    iproute,
    busybox,
    cniPlugins,
    ...docker,
    iptables,
    dnsmasq,
    etcd,
    ping,
    procps,
    bird,
    dig,
    ...compiler,
    ...jobs,
    need("iperf3", "iperf3", "measures TCP throughput"),
    ...wireguard,
    ...distance,
    need("knot", "knotd", "is a DNS server to compare with"),
    need("unbound", "unbound", "is a resolver to compare with"),
    need("dnsperf", "dnsperf", "generates DNS load"),
    need("redis-server", "redis-server", "is a job to measure"),
    need("redis-tools", "redis-benchmark", "is its client"),
  ],
};

/** Installs missing packages. Needs root and Debian's package sources only if there are any. */
export function installFor(purpose: Purpose): void {
  const missing = missingFor(purpose);
  if (missing.length === 0) return;
  const names = missing.map(({ name }) => name);
  if (process.getuid?.() !== 0) throw new Error(`${installAdvice(missing)}, or run this command as root`);
  const width = Math.max(...names.map((name) => name.length));
  const reasons = missing.map(({ name, why }) => `  ${name.padEnd(width)}  ${why}\n`);
  process.stderr.write(
    `installing Debian packages; none is removed and no service is started:\n${reasons.join("")}`,
  );
  const install = () => {
    apt(["update", "-qq"]);
    apt(["install", "-y", "-qq", "--no-remove", "--no-install-recommends", ...names]);
  };
  withoutServices(missing.includes(postgresql) ? () => withoutCluster(install) : install);
}

/** @throws with one sentence that names what is missing and the command that installs it */
export function requireFor(purpose: Purpose): void {
  const missing = missingFor(purpose);
  if (missing.length > 0) throw new Error(installAdvice(missing));
}

/** Returns the packages of a purpose, and the names of the programs by which it recognises them. */
export function declaredFor(purpose: Purpose): { packages: string[]; programs: string[] } {
  return {
    packages: needs[purpose].map(({ name }) => name),
    programs: needs[purpose].map(({ provides }) => provides).filter((each) => !each.startsWith("/")),
  };
}

function missingFor(purpose: Purpose): readonly Need[] {
  return needs[purpose].filter(({ provides }) => !isInstalled(provides));
}

function installAdvice(missing: readonly Need[]): string {
  const programs = missing.map(({ provides }) => provides).join(", ");
  const names = missing.map(({ name }) => name).join(" ");
  return `${programs}: not installed; run apt install ${names}`;
}

/** The sbin directories are not in every user's PATH. */
function isInstalled(provides: string): boolean {
  if (provides.startsWith("/")) return existsSync(provides);
  const folders = [...(process.env["PATH"] ?? "").split(delimiter), "/usr/sbin", "/sbin"];
  return folders.some((folder) => {
    try {
      accessSync(join(folder, provides), constants.X_OK);
      return true;
    } catch {
      return false;
    }
  });
}

function apt(args: readonly string[]): void {
  const env = { ...process.env, DEBIAN_FRONTEND: "noninteractive" };
  const options = ["-o", "DPkg::Lock::Timeout=300", ...args];
  const result = spawnSync("apt-get", options, { env, encoding: "utf8", stdio: ["ignore", "pipe", "pipe"] });
  if (result.status !== 0)
    throw new Error(
      `apt-get ${args.join(" ")}: ${result.error?.message ?? `${result.stdout}${result.stderr}`}`,
    );
}

function withoutServices(act: () => void): void {
  withFile("/usr/sbin/policy-rc.d", "#!/bin/sh\nexit 101\n", 0o755, act);
}

/** PostgreSQL's package would create a database cluster, which would start at the next boot. */
function withoutCluster(act: () => void): void {
  const folder = "/etc/postgresql-common/createcluster.d";
  mkdirSync(folder, { recursive: true });
  withFile(join(folder, "heddle.conf"), "create_main_cluster = off\n", 0o644, act);
}

/** A file that the machine already has stays as it is. */
function withFile(path: string, text: string, mode: number, act: () => void): void {
  const ours = !existsSync(path);
  if (ours) writeFileSync(path, text, { mode });
  try {
    act();
  } finally {
    if (ours) rmSync(path, { force: true });
  }
}
