/** Real packets for each row of overlay/nft/source-table.ts, to h2 of source-lab.ts. A new row needs a step here. */
import { expect } from "vitest";
import type { Family } from "../../base/addr/index.ts";
import { type BackendName, backendNames } from "../../overlay/index.ts";
import type { SourceRowName } from "../../overlay/nft/source-table.ts";
import { waitFor } from "./command.ts";
import type { Datagram } from "./datagrams.ts";
import { type LabNetwork, otherPorts, port, type SourceLab, sideLink } from "./source-lab.ts";

interface Place extends LabNetwork {
  readonly lab: SourceLab;
  readonly backend: BackendName;
  readonly family: Family;
}

interface Step {
  /** The backends of the network to which the row applies; the short walk takes the first. */
  readonly backends: readonly BackendName[];
  readonly families?: readonly Family[];
  run(place: Place): Promise<unknown>;
}

const all = backendNames;
const routed = all.filter((backend) => backend !== "bridge");
const tunnelled = ["vxlan", "bridge", "wireguard"] as const;
const plain = ["auto", "direct", "bgp"] as const;
const vxlanPort = 4789;
const nodePorts = [vxlanPort, 51_873, 7272, 7274];
const foreign = { 4: "192.168.50.1", 6: "fd50::1" } as const;
const fragmented = 3000;

const steps: Readonly<Record<SourceRowName, Step>> = {
  loopback: {
    backends: all,
    families: [4],
    async run({ lab, near }) {
      near.container.run(["sysctl", "-qw", "net.ipv4.conf.eth0.route_localnet=1"]);
      near.container.run([
        "ip",
        "route",
        "replace",
        "127.0.0.9",
        "via",
        "169.254.1.1",
        "dev",
        "eth0",
        "onlink",
      ]);
      await lab.isDropped("loopback", { from: near, isOnLink: true, to: "127.0.0.9", port });
    },
  },
  "own-port": step(all, async ({ lab, near, family }) => {
    const gateway = family === 4 ? "169.254.1.1" : "fe80::1";
    const underlay = lab.underlay(lab.h2)[family];
    const others = [
      sideLink.h2[family],
      await lab.poolAddress(lab.h2, family),
      await lab.service(underlay, vxlanPort),
    ];
    const drops = (datagram: Omit<Datagram, "from">) =>
      lab.isDropped("own-port", { from: near, ...datagram });
    for (const each of nodePorts) await drops({ to: underlay, port: each });
    for (const to of others) await drops({ to, port: vxlanPort });
    await drops({ to: gateway, isOnLink: true, port: vxlanPort, bytes: fragmented });
    await lab.isAnswered({ from: near, to: underlay, port });
  }),
  "node-port": step(all, async ({ lab, near, publishedPort, family }) => {
    const h1 = lab.underlay(lab.h1)[family];
    const unknown = lab.underlay(lab.beside)[family];
    const drops = (datagram: Omit<Datagram, "from">) =>
      lab.isDropped("node-port", { from: near, ...datagram });
    for (const each of [...nodePorts, otherPorts.vxlan]) await drops({ to: unknown, port: each });
    await drops({ to: h1, port: vxlanPort, bytes: fragmented });
    await drops({ to: await lab.service(h1, vxlanPort), port: vxlanPort });
    await drops({ to: lab.h3.address, port: otherPorts.wireguard });
    await lab.isAnswered({ from: near, to: unknown, port: otherPorts.wireguard });
    // A client may have such a port by chance.
    await lab.isAnswered({
      from: lab.beside,
      sourcePort: 51_873,
      to: lab.underlay(lab.h2)[family],
      port: publishedPort,
    });
  }),
  probe: step(all, async ({ lab, near, family }) => {
    const to = await lab.poolAddress(lab.h1, family);
    await lab.isDropped("probe", { from: near, sourcePort: 7273, to, port: 7272 });
  }),
  "probe-address": {
    backends: all,
    families: [4],
    async run({ lab, near }) {
      await lab.isDropped("probe-address", { from: near, to: "254.1.2.3", port: 7274 });
      await lab.isDropped("probe-address", lab.fromBeside(undefined, "254.1.2.3", "eth0", 7274));
    },
  },
  "leaves-segment": step(["bridge"], async ({ lab, near, family }) => {
    const other = await lab.network("auto");
    for (const source of [foreign[family], other.near[family]])
      for (const to of [lab.underlay(lab.h2)[family], lab.underlay(lab.beside)[family], other.target[family]])
        await lab.isDropped("leaves-segment", { from: near, source, to, port });
  }),
  switched: step(["bridge"], async ({ lab, family }) => {
    for (const kind of ["open", "internal"] as const) {
      const { far, near } = await lab.network("bridge", kind);
      far.container.run(["ip", "address", "replace", foreign[family], "dev", "eth0", ...noDad(family)]);
      near.container.run(["ip", "route", "replace", foreign[family], "via", far[family]]);
      const datagram = { from: near, to: foreign[family], port };
      expect(await lab.arrives(datagram)).toBe(near[family]);
      expect(await lab.arrives({ from: far, source: foreign[family], to: near[family], port })).toBe(
        foreign[family],
      );
      far.container.run([
        "ip",
        "address",
        "del",
        `${foreign[family]}/${family === 4 ? 32 : 128}`,
        "dev",
        "eth0",
      ]);
      near.container.run(["ip", "route", "del", foreign[family]]);
    }
  }),
  segment: step(["bridge"], async ({ lab, far, near, unclaimed, family }) => {
    const source = unclaimed[family];
    expect(await lab.arrives({ from: near, source, to: far[family], port })).toBe(source);
  }),
  unspecified: {
    backends: routed,
    families: [6],
    async run({ near }) {
      near.container.run(["ip", "address", "add", "fe80::1/64", "dev", "eth0"]);
      await waitFor("the node to defend its address", () =>
        near.container.run(["ip", "address"]).includes("dadfailed"),
      );
      near.container.run(["ip", "address", "del", "fe80::1/64", "dev", "eth0"]);
    },
  },
  forged: step(routed, async ({ lab, far, near, target, family }) => {
    for (const source of [far[family], target[family], foreign[family], lab.underlay(lab.h2)[family]])
      await lab.isDropped("forged", { from: near, source, to: target[family], port });
  }),
  container: step(all, async ({ lab, far, near, family }) => {
    // Containers may run an overlay of their own.
    expect(await lab.arrives({ from: near, to: far[family], port: vxlanPort })).toBe(near[family]);
  }),
  "pool-port": step(["auto"], async ({ lab, family }) => {
    const from = await lab.attach(lab.h1, "default");
    const to = await lab.poolAddress(lab.h2, family);
    for (const each of nodePorts) {
      await lab.isDropped("pool-port", { from, to, port: each });
      await lab.isDropped("pool-port", { ...byVxlan(lab, from[family], to), port: each });
    }
  }),
  internal: step([...tunnelled, ...plain], async ({ lab, backend, family }) => {
    const { target } = await lab.network(backend, "internal");
    await lab.isDropped("internal", lab.fromBeside(undefined, target[family]));
    await lab.isDropped("internal", byVxlan(lab, foreign[family], target[family]));
  }),
  "from-encrypted": step(["wireguard"], async ({ lab, far, family }) => {
    const { target } = await lab.network("auto");
    await lab.isDropped("from-encrypted", lab.fromBeside(far[family], target[family]));
    await lab.isDropped("from-encrypted", byVxlan(lab, far[family], target[family]));
    const segment = await lab.network("bridge");
    await lab.isDropped("from-encrypted", bySegment(lab, far[family], segment.target[family]));
    // A container with a link in both networks must not send in plain text either.
    await lab.isDropped("from-encrypted", {
      from: segment.near,
      source: far[family],
      to: segment.far[family],
      port,
    });
  }),
  "to-encrypted": step(["wireguard"], async ({ lab, far, target, family }) => {
    const source = (await lab.network("vxlan")).far[family];
    for (const to of [target, far]) await lab.isDropped("to-encrypted", byVxlan(lab, source, to[family]));
    const segment = await lab.network("bridge");
    await lab.isDropped("to-encrypted", bySegment(lab, segment.far[family], target[family]));
  }),
  "encrypted-node": step(["wireguard"], async ({ lab, far, family }) => {
    const own = await lab.poolAddress(lab.h2, family);
    await lab.isDropped("encrypted-node", byVxlan(lab, far[family], own));
    await lab.arrives(byVxlan(lab, (await lab.network("vxlan")).far[family], own));
  }),
  "own-address": {
    backends: all,
    families: [6],
    async run({ lab, target }) {
      await lab.isDropped("own-address", lab.fromBeside(lab.underlay(lab.h2)[6], target[6]));
      await lab.isDropped("own-address", byVxlan(lab, lab.underlay(lab.h2)[6], target[6]));
    },
  },
  returned: step(routed, async ({ lab, near, target, family }) => {
    for (const source of [near, target])
      await lab.isDropped("returned", byVxlan(lab, source[family], target[family]));
  }),
  "foreign-nat": step(routed, async ({ lab, far, unclaimed, family }) => {
    const to = lab.underlay(lab.h3)[family];
    await lab.isDropped("foreign-nat", lab.fromBeside(unclaimed[family], to));
    await lab.isDropped("foreign-nat", byVxlan(lab, (await lab.network("vxlan")).far[family], to));
    await lab.isAnswered({ from: far, to: lab.underlay(lab.beside)[family], port });
  }),
  // The limit that the security model states: the VXLAN port believes a machine that forges the address of a node.
  tunnel: step(["vxlan"], ({ lab, far, target, family }) =>
    lab.arrives(byVxlan(lab, far[family], target[family])),
  ),
  unused: step(["bgp"], async ({ lab, near, target, family }) => {
    const last = /[\da-f]*$/;
    const radix = family === 4 ? 10 : 16;
    const numbers = [near, target].map((member) =>
      Number.parseInt(last.exec(member[family])?.[0] || "0", radix),
    );
    const unused = [1, 2, 3]
      .map((low) => ((numbers[0] ?? 0) & ~63) + 40 + low)
      .find((n) => !numbers.includes(n));
    const { to } = lab.fromBeside(undefined, near[family].replace(last, unused?.toString(radix) ?? ""));
    const refusal = new RegExp(`From ${lab.underlay(lab.h2)[family]} .*nreachable`);
    await waitFor("h2 to refuse the ping", async () =>
      refusal.test((await lab.beside.runAsync(["ping", "-n", "-c1", "-W1", to])).stdout),
    );
  }),
  "service-port": step(["auto"], async ({ lab, family }) => {
    const to = await lab.service(lab.underlay(lab.h1)[family], vxlanPort);
    await lab.isDropped("service-port", lab.fromBeside(undefined, to, "eth0", vxlanPort));
  }),
  transit: step(["auto"], async ({ lab, far, family }) => {
    const distant = await lab.attach(lab.h3, "open-auto");
    await lab.isAnswered({ from: (await lab.network("auto")).near, to: distant[family], port });
    await lab.isDropped("transit", lab.fromBeside(far[family], distant[family]));
  }),
  outside: step(all, async ({ lab, target, publishedPort, family }) => {
    await lab.arrives(lab.fromBeside(undefined, target[family]));
    await lab.isAnswered({ from: lab.beside, to: lab.underlay(lab.h2)[family], port: publishedPort });
  }),
  local: step(all, async ({ lab, near, target, publishedPort, family }) => {
    const node = lab.underlay(lab.h2)[family];
    await lab.isDropped("local", lab.fromBeside(near[family], target[family]));
    for (const each of [port, publishedPort])
      await lab.isDropped("local", lab.fromBeside(near[family], node, "eth0", each));
  }),
  reply: step(["bridge"], async ({ lab, far, near, family }) => {
    await lab.isAnswered({ from: near, to: await lab.service(far[family], port), port });
  }),
  direct: step(["auto", "direct"], crossesNetworks),
  routed: step(["bgp"], async (place) => {
    const { lab, far, target, family } = place;
    await crossesNetworks(place);
    await lab.arrives(lab.fromBeside(far[family], target[family], "side"));
  }),
  prober: step(["vxlan"], async ({ lab, far, family }) => {
    const datagram = lab.fromBeside(far[family], sideLink.h2[family], "side", 7272);
    await lab.arrives({ ...datagram, sourcePort: 7273 });
    await lab.isDropped("tunnelled", datagram);
  }),
  "host-range": step(["vxlan"], async ({ lab, backend, family }) => {
    const { target, unclaimed } = await lab.network(backend, "bare");
    lab.h2.run(["ip", "route", "replace", unclaimed[family], "via", sideLink.beside[family]]);
    await lab.arrives(lab.fromBeside(unclaimed[family], target[family], "side"));
  }),
  unmasqueraded: step(["vxlan", "bridge"], async ({ lab, backend, family }) => {
    const { far, target, publishedPort } = await lab.network(backend, "bare");
    await lab.arrives({ from: far, to: lab.underlay(lab.h2)[family], port: publishedPort });
    await lab.isDropped("no-path", lab.fromBeside(far[family], await lab.service(target[family], port)));
  }),
  "no-path": step(
    [...tunnelled, "auto", "direct"],
    async ({ lab, backend, far, target, publishedPort, unclaimed, family }) => {
      const link = backend === "auto" || backend === "direct" ? "side" : "eth0";
      const node = link === "side" ? sideLink.h2 : lab.underlay(lab.h2);
      const internal = await lab.network(backend, "internal");
      const drops = (source: string, to: string, toPort = port) =>
        lab.isDropped("no-path", lab.fromBeside(source, to, link, toPort));
      await drops(far[family], target[family]);
      // An unclaimed address of a layer-2 network has its route on the bridge.
      const forged = lab.fromBeside(unclaimed[family], target[family], link);
      await lab.isDropped(backend === "bridge" ? "local" : "no-path", forged);
      await drops(far[family], node[family], publishedPort);
      await drops(far[family], far[family]);
      await drops((await lab.network("direct")).far[family], target[family]);
      await drops(internal.far[family], internal.target[family]);
    },
  ),
  tunnelled: step(tunnelled, ({ lab, far, family }) =>
    lab.isDropped("tunnelled", lab.fromBeside(far[family], lab.underlay(lab.h2)[family])),
  ),
  host: step(tunnelled, async ({ lab, backend, family }) => {
    const { far } = await lab.network(backend, "bare");
    expect(await lab.arrives({ from: far, to: lab.underlay(lab.h2)[family], port })).toBe(far[family]);
  }),
};

export interface WalkStep {
  readonly row: string;
  readonly backend: BackendName;
  readonly family: Family;
  run(lab: SourceLab): Promise<void>;
}

/** Returns each row with all backends and families to which it applies. */
export function sourceWalk(): WalkStep[] {
  return Object.entries(steps).flatMap(([row, { backends, families = [4, 6] as const, run }]) =>
    backends.flatMap((backend) =>
      families.map((family) => ({
        row,
        backend,
        family,
        run: async (lab: SourceLab) =>
          void (await run({ ...(await lab.network(backend)), lab, backend, family })),
      })),
    ),
  );
}

function step(backends: Step["backends"], run: Step["run"]): Step {
  return { backends, run };
}

function noDad(family: Family): readonly string[] {
  return family === 6 ? ["nodad"] : [];
}

/** The destination's network chooses the path, so requests and replies take different ones. */
async function crossesNetworks({ lab, far, target, family }: Place): Promise<void> {
  await waitFor("a direct path", () =>
    lab.h1.run(["ip", "route", "get", target[family]]).includes("dev eth0"),
  );
  for (const from of [far, lab.h1]) await lab.isAnswered({ from, to: target[family], port });
  for (const backend of tunnelled)
    await lab.isAnswered({ from: (await lab.network(backend)).far, to: target[family], port });
}

/** Returns a datagram that `beside` sends into the VXLAN device of h2. */
export function byVxlan(lab: SourceLab, source: string, to: string): Datagram {
  const mac = /ether (\S+)/.exec(lab.h2.run(["ip", "link", "show", "heddle0"]))?.[1] ?? "";
  return byVni(lab, "7272", mac, source, to);
}

/** Returns a datagram that `beside` broadcasts in a layer-2 network of h2. */
export function bySegment(lab: SourceLab, source: string, to: string): Datagram {
  const devices = lab.h2.run(["ip", "-d", "-o", "link", "show", "type", "vxlan"]);
  return byVni(lab, /hdvx.* vxlan id (\d+)/.exec(devices)?.[1] ?? "", "ff:ff:ff:ff:ff:ff", source, to);
}

/** The packets have the address of h1, because the port refuses all machines but nodes. */
function byVni(
  { beside, h1, h2 }: SourceLab,
  vni: string,
  mac: string,
  source: string,
  to: string,
): Datagram {
  const name = `vx${vni}`;
  const device = ["type", "vxlan", "id", vni, "dstport", `${vxlanPort}`, "remote", h2.address];
  if (beside.tryRun(["ip", "link", "show", name]).status !== 0) {
    beside.run(["ip", "link", "add", name, "up", ...device]);
    const forge = `udp dport ${vxlanPort} @th,96,24 ${vni} ip saddr set ${h1.address}`;
    const hook = "type filter hook postrouting priority 200;";
    beside.run(["nft", `table ip ${name} { chain forge { ${hook} ${forge}; }; }`]);
  }
  beside.run(["ip", "neighbour", "replace", to, "lladdr", mac, "dev", name]);
  beside.run(["ip", "route", "replace", to, "dev", name]);
  return { from: beside, source, to, port };
}
