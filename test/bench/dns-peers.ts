/**
 * The name servers that Heddle is compared with. Each has the names of test/bench/dns-server.ts, all of one
 * type: A records of one instance, or SRV records of three instances whose targets have addresses of their
 * own. Unbound answers SRV without the targets' addresses, so its replies are shorter. CoreDNS and Consul
 * take part when `HEDDLE_BENCH_COREDNS` and `HEDDLE_BENCH_CONSUL` name a built program.
 */
import { createWriteStream, writeFileSync } from "node:fs";
import { join } from "node:path";
import { pipeline } from "node:stream/promises";
import { ipAdd, parseIp } from "../../base/addr/index.ts";
import { consulCommand, consulProgram, consulReady } from "./consul-agent.ts";

export type DnsBenchType = "A" | "SRV";

export interface DnsBenchData {
  readonly type: DnsBenchType;
  /** s0, s1, … below service.consul. */
  readonly names: number;
}

export interface DnsPeer {
  /** Writes the data into the directory and returns the command that starts the server. */
  command(directory: string, data: DnsBenchData, port: number): Promise<readonly string[]>;
  /** Loads the names through the server's API, for servers that read no file. */
  fill?(data: DnsBenchData): Promise<void>;
  /** The reason for skipping this peer for a data set. */
  leftOut?(data: DnsBenchData): string | undefined;
}

/** An A answer has one address, an SRV answer three targets. */
export const instancesOf: Readonly<Record<DnsBenchType, number>> = { A: 1, SRV: 3 };

const dnsmasqTargetsMax = 30_000;
const soa = "ns.consul. hostmaster.consul. 1 3600 600 86400 0";

const corednsProgram = process.env["HEDDLE_BENCH_COREDNS"];
const consulHttpPort = 25_403;
/** Each name takes one request, so 100,000 take minutes. */
const consulNamesMax = 10_000;
const consulWritersMax = 32;

const coredns = (program: string): DnsPeer => ({
  command: async (directory, data, port) => {
    await writeZone(join(directory, "coredns.zone"), data);
    const path = join(directory, "Corefile");
    writeFileSync(path, `consul:${port} {\n  bind 127.0.0.1\n  file ${join(directory, "coredns.zone")}\n}\n`);
    return [program, "-conf", path, "-quiet"];
  },
});

const consul = (program: string): DnsPeer => ({
  command: async (directory, _data, port) =>
    consulCommand(program, directory, { http: consulHttpPort, dns: port }),
  fill: async ({ type, names }) => {
    await consulReady(consulHttpPort);
    const first = parseIp("10.0.0.0");
    const instances = instancesOf[type];
    const entries = Array.from({ length: names * instances }, (_, i) => {
      const service = Math.floor(i / instances);
      const node = Math.floor(i / instances) + (i % instances);
      const Service = { ID: `s${service}`, Service: `s${service}`, Port: 80 };
      return JSON.stringify({ Node: `n${node}`, Address: ipAdd(first, node), Service });
    });
    const write = async () => {
      for (let body = entries.pop(); body !== undefined; body = entries.pop()) {
        const url = `http://127.0.0.1:${consulHttpPort}/v1/catalog/register`;
        const { ok, status } = await fetch(url, { method: "PUT", body });
        if (!ok) throw new Error(`register at Consul: ${status}`);
      }
    };
    await Promise.all(Array.from({ length: consulWritersMax }, write));
  },
  leftOut: ({ names }) => (names > consulNamesMax ? "registering this many names takes minutes" : undefined),
});

export const dnsPeers: Readonly<Record<string, DnsPeer>> = {
  knot: {
    command: async (directory, data, port) => {
      await writeZone(join(directory, "zone"), data);
      const config = `
server:
  rundir: ${directory}
  listen: 127.0.0.1@${port}
  udp-workers: 1
  tcp-workers: 1
  background-workers: 1
database:
  storage: ${directory}/knot
template:
  - id: default
    storage: ${directory}
    zonefile-sync: -1
    journal-content: none
zone:
  - domain: consul
    file: zone
`;
      writeFileSync(join(directory, "knot.conf"), config);
      return ["knotd", "-c", join(directory, "knot.conf")];
    },
  },
  unbound: {
    command: async (directory, data, port) => {
      const path = join(directory, "unbound.conf");
      await write(path, function* () {
        yield `
server:
interface: 127.0.0.1
port: ${port}
num-threads: 1
do-daemonize: no
chroot: ""
username: ""
directory: "${directory}"
pidfile: ""
use-syslog: no
logfile: ""
verbosity: 0
local-zone: "consul." static`;
        for (const [name, ip] of addresses(data)) yield `local-data: "${name}. 0 IN A ${ip}"`;
        for (const [name, target] of targets(data)) yield `local-data: "${name}. 0 IN SRV 1 1 80 ${target}."`;
        yield "remote-control:\ncontrol-enable: no";
      });
      return ["unbound", "-c", path];
    },
  },
  dnsmasq: {
    command: async (directory, data, port) => {
      const hosts = join(directory, "hosts");
      const config = join(directory, "dnsmasq.conf");
      await write(hosts, function* () {
        for (const [name, ip] of addresses(data)) yield `${ip} ${name}`;
      });
      await write(config, function* () {
        for (const [name, target] of targets(data)) yield `srv-host=${name},${target},80,1,1`;
      });
      const where = [`--port=${port}`, "--listen-address=127.0.0.1", "--bind-interfaces"];
      const what = ["--no-resolv", "--no-hosts", `--addn-hosts=${hosts}`, `--conf-file=${config}`];
      return ["dnsmasq", "--keep-in-foreground", "--user=root", "--pid-file", ...where, ...what];
    },
    leftOut: ({ type, names }) =>
      type === "SRV" && names * instancesOf.SRV > dnsmasqTargetsMax
        ? "it searches SRV records linearly, which takes milliseconds per query"
        : undefined,
  },
  ...(corednsProgram !== undefined && { coredns: coredns(corednsProgram) }),
  ...(consulProgram !== undefined && { consul: consul(consulProgram) }),
};

/** Returns a line for each peer that Debian lacks and whose variable is unset. It says how to add the peer. */
export function missingPeerHints(): string[] {
  const optional = [
    {
      name: "Consul",
      variable: "HEDDLE_BENCH_CONSUL",
      source: "https://developer.hashicorp.com/consul/install",
    },
    {
      name: "CoreDNS",
      variable: "HEDDLE_BENCH_COREDNS",
      source: "https://github.com/coredns/coredns/releases",
    },
  ];
  return optional
    .filter(({ variable }) => process.env[variable] === undefined)
    .map(
      ({ name, variable, source }) =>
        `To compare with ${name}, set ${variable} to the path of its binary (${source}).`,
    );
}

function writeZone(path: string, data: DnsBenchData): Promise<void> {
  return write(path, function* () {
    yield `$ORIGIN consul.\n@ 0 IN SOA ${soa}\n@ 0 IN NS ns\nns 0 IN A 127.0.0.1`;
    for (const [name, ip] of addresses(data)) yield `${name}. 0 IN A ${ip}`;
    for (const [name, target] of targets(data)) yield `${name}. 0 IN SRV 1 1 80 ${target}.`;
  });
}

/** Yields the addresses of the services, or of the nodes that their instances run on. */
function* addresses({ type, names }: DnsBenchData): Generator<readonly [name: string, ip: string]> {
  const first = parseIp("10.0.0.0");
  if (type === "A") for (let i = 0; i < names; i++) yield [`s${i}.service.consul`, ipAdd(first, i)];
  else for (let i = 0; i < names + instancesOf.SRV - 1; i++) yield [`n${i}.node.dc1.consul`, ipAdd(first, i)];
}

function* targets({ type, names }: DnsBenchData): Generator<readonly [name: string, target: string]> {
  if (type !== "SRV") return;
  for (let i = 0; i < names; i++)
    for (let k = 0; k < instancesOf.SRV; k++) yield [`s${i}.service.consul`, `n${i + k}.node.dc1.consul`];
}

async function write(path: string, lines: () => Iterable<string>): Promise<void> {
  const ended = function* () {
    for (const line of lines()) yield `${line}\n`;
  };
  await pipeline(ended, createWriteStream(path));
}
