/**
 * Faults that last until the status has been judged: every planned kind on every kind of target, and those that need no
 * load. The faults of one round are independent, so each loses a probe that no other one affects.
 */
import type { FabricStatus } from "../../../../api/index.ts";
import { BgpRouter } from "../../../lab/bgp-router.ts";
import { CniCallError } from "../../../lab/cni-runtime.ts";
import { waitFor } from "../../../lab/command.ts";
import type { Host } from "../../../lab/host.ts";
import { dropping } from "../../status/drop.ts";
import { type Cause, type Expectation, isNamed, type Probe } from "../../status/judge.ts";
import { resolves } from "../../status/probes.ts";
import type { Outage, StatusWatch } from "../../status/watch.ts";
import type { Targets } from "../faults/inflict.ts";
import type { FaultKind } from "../faults/plan.ts";
import { network, type Rig } from "../rig.ts";
import { at, expectationOf } from "./expectations.ts";
import { Residents } from "./residents.ts";

export const roundCount = 8;
const routerAddress = "10.77.1.1";
/** More than the small pool has. */
const fillersMax = 16;

/** Plays `count` rounds. The seed selects the first one, and the parameters of the faults. */
export async function playOutages(
  rig: Rig,
  targets: Targets,
  watch: StatusWatch,
  { seed, count }: { readonly seed: number; readonly count: number },
): Promise<void> {
  if (count === 0) return;
  const outages = new Outages(rig, targets);
  await watch.settingUp([["bgp"], ["path"], ["component"]], () => outages.setUp(watch));
  const { rounds } = outages;
  for (let index = seed; index < seed + Math.min(count, roundCount); index++)
    await watch.during(rounds[index % roundCount] ?? [], seed);
}

class Outages {
  readonly #rig: Rig;
  readonly #targets: Targets;
  readonly #hosts: readonly [Host, Host, Host, Host];
  readonly #residents = new Residents(network);
  #router: BgpRouter | undefined;

  constructor(rig: Rig, targets: Targets) {
    this.#rig = rig;
    this.#targets = targets;
    this.#hosts = rig.hosts as readonly [Host, Host, Host, Host];
  }

  get rounds(): readonly (readonly Outage[])[] {
    const [h1, h2, h3, h4] = this.#hosts;
    const planned = (kind: FaultKind, ...targets: readonly string[]) =>
      targets.map((target) => this.#planned(kind, target));
    const harmless = (kind: FaultKind, target: string) =>
      ({ ...this.#planned(kind, target), isHarmless: true }) as const;
    return [
      [...planned("kill", "h1", "s1", "etcd1"), this.#failingCheck(h2), this.#fullPool(h3)],
      [...planned("pause", "h2", "s2", "etcd2"), closedFirewall(h4, "VXLAN", "input", "udp dport 4789")],
      [...planned("cut", "h3", "s1", "etcd3"), this.#split(h1, h2)],
      [this.#wipe(h4), ...planned("orphan", "s2"), this.#lostSession(h3), this.#fullDisk(h2)],
      [this.#split(h1, h3), this.#smallMtu(h4), closedDns(h2), harmless("fill", "s1")],
      [
        closedFirewall(h1, "forwarded packets", "forward", ""),
        harmless("weather", "h3"),
        harmless("weather", "servers"),
      ],
      planned("quorum", "etcd"),
      [this.#newAcls()],
    ];
  }

  async setUp(watch: StatusWatch): Promise<void> {
    const [h1, , h3] = this.#hosts;
    const client = ({ name, address }: Host) =>
      `protocol bgp ${name} {
        local ${routerAddress} as 64512; neighbor ${address} as 64512; rr client;
        connect delay time 1; connect retry time 1; error wait time 1, 1;
        ipv4 { import all; export where source = RTS_BGP; };
      }`;
    const statements = ["protocol direct { ipv4; }", client(h1), client(h3)];
    this.#router = await BgpRouter.start(this.#rig.lab.router, { as: 64_512, statements });
    const peer = ["--address", routerAddress, "--as", "64512", "--node", h1.name, h3.name];
    await this.#heddle("bgp", "peer", "add", "router", ...peer);
    await this.#heddle("network", "create", "routed", "--pool", "10.96.0.0/16", "--backend", "bgp");
    const routed = new Residents("routed");
    const attach = (residents: Residents, host: Host) =>
      waitFor(`a container on ${host.name}`, () => residents.attach(host).then(() => true));
    await Promise.all([
      ...this.#hosts.map((host) => attach(this.#residents, host)),
      ...[h1, h3].map((host) => attach(routed, host)),
    ]);
    watch.probe(...this.#residents.probes, ...routed.probes.filter(({ kind }) => kind === "packets"));
  }

  #planned(kind: FaultKind, target: string): Outage {
    const effect = this.#targets.get(target)?.[kind];
    if (!effect) throw new Error(`target ${target} does not support the fault ${kind}`);
    return { ...effect, ...expectationOf(this.#rig, kind, target) };
  }

  /** The agent cuts off the containers that it does not know. They are recreated when the status has named them. */
  #wipe(host: Host): Outage {
    const wipe = this.#planned("wipe", host.name);
    const end = async () => {
      await wipe.end();
      const api = this.#rig.api(this.#rig.firstHost);
      await waitFor(`the status to name the containers of ${host.name}`, async () => {
        const { problems } = await api.json<FabricStatus>("GET", "/v1/heddle/status/fabric");
        return problems.some((problem) => isNamed(["component", "containers", host.name], problem));
      });
      await this.#residents.recreate(host);
    };
    return { ...wipe, end };
  }

  #fullDisk(host: Host): Outage {
    return { ...this.#planned("fill", host.name), probes: [this.#residents.newcomer(host)] };
  }

  /** Both nodes still reach the servers. */
  #split(a: Host, b: Host): Outage {
    const addressesOf = ({ address }: Host) => {
      const [, , segment, number] = address.split(".");
      return { ip: address, ip6: `fd77:0:0:${segment}::${number}` };
    };
    const first = addressesOf(a);
    const second = addressesOf(b);
    const routed = (["ip", "ip6"] as const).map((ip) => {
      const both = `{ ${first[ip]}, ${second[ip]} }`;
      return `${ip} saddr ${both} ${ip} daddr ${both}`;
    });
    const ports = `{ "p-${a.name}", "p-${b.name}" }`;
    const { router } = this.#rig.lab;
    const isSameSegment = a.address.split(".")[2] === b.address.split(".")[2];
    const path: Cause = ["path", a.name, b.name];
    return {
      title: `split ${a.name} from ${b.name}`,
      ...(isSameSegment
        ? dropping(router, "bridge", `iifname ${ports} oifname ${ports}`)
        : dropping(router, "forward", ...routed)),
      causes: (probe) => (isPackets(probe, a.name, b.name) ? [path] : []),
      // The status joins the failing paths of one node.
      entails: [
        ["path", a.name],
        ["path", b.name],
      ],
    };
  }

  /** The switch drops the frames, and sends no ICMP error. */
  #smallMtu({ name, address }: Host): Outage {
    const setMtu = (link: string, bytes: number) =>
      void this.#rig.lab.router.run(["ip", "link", "set", link, "mtu", `${bytes}`]);
    return {
      title: `small MTU at ${name}`,
      begin: () => {
        // A bridge follows its smallest port until its own MTU has been changed.
        for (const bytes of [1499, 1500]) setMtu(`s${address.split(".")[2]}`, bytes);
        setMtu(`p-${name}`, 1400);
      },
      end: () => setMtu(`p-${name}`, 1500),
      causes: ({ kind, ends }) => (kind === "large packets" && ends.includes(name) ? [["mtu", name]] : []),
      entails: [["mtu", name]],
    };
  }

  #lostSession({ name }: Host): Outage {
    return {
      title: `lost BGP session of ${name}`,
      begin: () => void this.#router?.ask(`disable ${name}`),
      end: () => void this.#router?.ask(`enable ${name}`),
      causes: at("routed", ["bgp", name]),
      entails: [
        ["bgp", name],
        ["path", name],
      ],
    };
  }

  #failingCheck(host: Host): Outage {
    const api = this.#rig.api(host);
    const works = () => resolves(host.netns, "127.0.0.1", 8600, "web.service.consul");
    return {
      title: "failing check",
      begin: async () => {
        const service = { Name: "web", Check: { CheckID: "web", TTL: "24h", Status: "critical" } };
        await api.send("PUT", "/v1/agent/service/register", JSON.stringify(service));
      },
      end: async () => void (await api.send("PUT", "/v1/agent/check/pass/web")),
      probes: [{ kind: "names", ends: ["web"], works }],
      ...affecting("web", ["check", "web", host.name]),
    };
  }

  /** Heals as the status advises, by another pool. */
  #fullPool(host: Host): Outage {
    const residents = new Residents("small");
    const begin = async () => {
      await this.#heddle("network", "create", "small", "--pool", "10.92.0.0/29");
      await waitFor("a first container", () => residents.attach(host).then(() => true));
      try {
        for (let count = 0; count < fillersMax; count++) await residents.attach(host);
      } catch (error) {
        if (!(error instanceof CniCallError)) throw error;
      }
    };
    return {
      title: "full pool",
      begin,
      end: () => this.#heddle("network", "update", "small", "--pool", "10.93.0.0/24"),
      probes: [residents.newcomer(host)],
      ...affecting("small", ["pool", "10.92.0.0/29"]),
    };
  }

  /** The operator switches on `--acl deny`, and gives the agents no tokens. DNS has rights of its own, so no name is lost. */
  #newAcls(): Outage {
    return {
      title: "ACLs are switched on",
      begin: () => this.#rig.restartServers({ hasAcls: true }),
      end: () => this.#rig.restartServers({ hasAcls: false }),
      causes: () => [],
      entails: [["server"]],
      isHarmless: true,
      endsSessions: true,
    };
  }

  /** Runs on h2, whose agent no round stops while it needs a command. */
  async #heddle(...args: readonly string[]): Promise<void> {
    const [, host] = this.#hosts;
    await waitFor(`heddle ${args.join(" ")}`, async () => {
      const { status, stderr } = await host.runAsync(host.heddle(...args));
      if (status !== 0) throw new Error(stderr);
      return true;
    });
  }
}

/** The probes of the paths may find it before the check of the host does. */
function closedFirewall(host: Host, what: string, hook: "input" | "forward", match: string): Outage {
  const causes: Cause[] = [
    ["component", "host", host.name],
    ["path", host.name],
  ];
  return {
    title: `firewall of ${host.name} drops ${what}`,
    ...dropping(host, hook, match),
    causes: (probe) => (isPackets(probe, host.name) ? causes : []),
    entails: causes,
  };
}

function closedDns(host: Host): Outage {
  const cause: Cause = ["component", "host", host.name];
  return {
    title: `firewall of ${host.name} drops DNS`,
    ...dropping(host, "input", "udp dport 53"),
    causes: ({ kind, ends }) => (kind === "names" && ends.includes(host.name) ? [cause] : []),
    entails: [cause],
  };
}

function isPackets({ kind, ends }: Probe, ...nodes: readonly string[]): boolean {
  return kind.endsWith("packets") && nodes.every((node) => ends.includes(node));
}

function affecting(end: string, cause: Cause): Pick<Expectation, "causes" | "entails"> {
  return { causes: at(end, cause), entails: [cause] };
}
