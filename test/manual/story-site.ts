/**
 * The site of test/long/whole-story.test.ts before it has Heddle. Its three hosts are Consul's servers and Swarm's managers.
 *
 *     db (PostgreSQL) ── eth1: 10.0.5.0/24 ── host1, host2, host3 ── 198.51.100.0/24 ── Internet ── NAT ── a cloud
 */
import { copyFileSync, mkdirSync } from "node:fs";
import { basename, join } from "node:path";
import { run } from "../lab/command.ts";
import { DistantLab, sites } from "../lab/distant-lab.ts";
import type { Host } from "../lab/host.ts";
import type { PackagedHost } from "../lab/packaged-hosts.ts";
import { copyPsql, startPostgres } from "../lab/postgres.ts";
import { startConsulService } from "./consul-service.ts";
import { ManualMachines, startDocker } from "./machines.ts";
import { stepsOf } from "./page.ts";
import { logFolder } from "./story-traffic.ts";

export const database = "10.0.5.100";
/** Swarm tries to pull the image of each task. This registry refuses at once. */
export const image = "localhost:1/busybox";

/** Gives the hosts at home a second link, to the LAN of the database. */
class HomeLab extends DistantLab {
  readonly db = this.addUnconnected("db", database);

  constructor() {
    super({ roundTripMs: 40 });
    // Without its own MAC address, a bridge takes the lowest of its ports, so a reboot would outdate the hosts' ARP entries.
    this.db.run([
      "sh",
      "-ec",
      `ip link add lan address 02:05:00:00:00:64 up type bridge; ip address add ${database}/24 dev lan`,
    ]);
  }

  override addHost(name: string, site: number): Host {
    const host = super.addHost(name, site);
    this.#plugLan(host);
    return host;
  }

  override resetNetwork(host: Host): void {
    this.db.tryRun(["ip", "link", "delete", host.name]);
    super.resetNetwork(host);
    this.#plugLan(host);
  }

  #plugLan(host: Host): void {
    if (this.siteOf(host) !== sites.hosting) return;
    const number = host.name.slice(-1);
    const peer = `peer name eth1 address 02:05:00:00:00:0${number} netns ${basename(host.netns)}`;
    this.db.run(["sh", "-ec", `ip link add ${host.name} master lan up type veth ${peer}`]);
    host.run(["sh", "-ec", `ip address add 10.0.5.${number}/24 dev eth1; ip link set eth1 up`]);
  }
}

export class StorySite {
  readonly machines = new ManualMachines(new HomeLab());
  /** The command line of psql, in a container that has the machine's `/srv/psql` at `/psql`. */
  psql = "";

  async start(): Promise<void> {
    const add = (name: string) => this.add(name, sites.hosting);
    const home = await Promise.all([add("host1"), add("host2"), add("host3")]);
    await startPostgres(this.machines.lab.db, ["10.0.5.1", "10.0.5.2", "10.0.5.3", "10.0.5.4"]);
    await startConsulService(home);
    const [first, ...others] = home;
    first.sh(`docker swarm init --advertise-addr ${first.host.address}`);
    for (const machine of others) this.joinSwarm(machine, "manager", first);
  }

  /** Returns a new machine with Docker. The kernel of the tests may have no WireGuard, so the machine has `wireguard-go`. */
  async add(name: string, site: number): Promise<PackagedHost> {
    const machine = await this.machines.add(this.machines.lab.addHost(name, site));
    copyFileSync(
      run(["sh", "-c", "command -v wireguard-go"]).trim(),
      join(machine.root, "usr/bin/wireguard-go"),
    );
    mkdirSync(join(machine.root, logFolder));
    this.psql = copyPsql(join(machine.root, "srv/psql"));
    machine.sh(`${startDocker}\ndocker tag busybox ${image}\napt-get install -y bind9-dnsutils jq`);
    return machine;
  }

  joinSwarm(machine: PackagedHost, role: "manager" | "worker", manager: PackagedHost): void {
    const token = manager.sh(`docker swarm join-token -q ${role}`);
    const own = `--advertise-addr ${machine.host.publicAddress}`;
    machine.sh(`docker swarm join ${own} --token ${token} ${manager.host.address}:2377`);
  }

  /** Runs a command in the shell of a machine's operator, and returns its output. It may copy an earlier output with "…". */
  run(host: string, command: string): Promise<string> {
    return this.machines.perform({ host, command, output: [], repeats: false, fails: false });
  }

  /** Performs the steps of a text of the manual, and returns their output. */
  async follow(text: string, host = "host1"): Promise<string> {
    // The machines have public addresses, so they need WireGuard from the start.
    const adapted = text.replaceAll(
      /^heddle (?:init|join)\b(?!.*--wireguard-go)[^#\n]*?(?= *(?:#|$))/gm,
      "$& --wireguard-go",
    );
    const steps = stepsOf(`\`\`\`sh\n# on ${host}\n\`\`\`\n${adapted}`);
    if (steps.length === 0) throw new Error(`this text has no commands:\n${text}`);
    let output = "";
    for (const step of steps) output += await this.machines.perform(step);
    return output;
  }
}
