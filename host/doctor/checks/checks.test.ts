/** The result of each check for files and command outputs of real hosts. */
import { describe, expect, test } from "vitest";
import { parseCidr, parseIp } from "../../../base/addr/index.ts";
import { defineNetwork, type NetworkSpec } from "../../../ipam/index.ts";
import { worded } from "../../../test/fixtures/worded.ts";
import type { HostView } from "../host-view.ts";
import { inspect } from "../inspect.ts";
import { defaultUses, type HostUses } from "../uses.ts";

interface Described {
  readonly files?: Readonly<Record<string, string>>;
  /** Command outputs, by the first words of the command line. */
  readonly outputs?: Readonly<Record<string, string>>;
  readonly uses?: Partial<HostUses>;
  readonly more?: Partial<HostView>;
}

const pool = parseCidr("10.72.0.0/16");

const healthy: Described = {
  outputs: {
    "nft --version": "nftables v1.0.6 (Lester Gooch #5)",
    "nft -j list chains": '{"nftables": []}',
    "ip -N -j": "[]",
    "ss ": "",
  },
  files: { "/run/systemd/resolve/resolv.conf": "nameserver 192.0.2.53\n" },
  uses: {
    pools: [{ network: "default", cidr: pool }],
    sharedNetworks: [defineNetwork({ name: "default", pools: [{ cidr: pool }] }, 0)],
  },
};

/** Returns the host `healthy` with these differences. */
function hostOf({ files = {}, outputs = {}, more = {} }: Described): HostView {
  const allFiles = { ...healthy.files, ...files };
  const allOutputs = Object.entries({ ...healthy.outputs, ...outputs }).toSorted(
    ([a], [b]) => b.length - a.length,
  );
  return {
    isRoot: true,
    run: async (command) => allOutputs.find(([start]) => `${command.join(" ")} `.startsWith(start))?.[1],
    read: (path) => allFiles[path],
    list: (directory) =>
      Object.keys(allFiles)
        .filter((path) => path.startsWith(`${directory}/`))
        .map((path) => path.slice(directory.length + 1).split("/")[0] ?? "")
        .filter((name, at, all) => all.indexOf(name) === at)
        .toSorted(),
    writtenMs: () => undefined,
    space: () => ({ freeBytes: 2 ** 33, totalBytes: 2 ** 34 }),
    addresses: () => [{ link: "eth0", ip: parseIp("192.0.2.8"), network: parseCidr("192.0.2.0/24") }],
    ...more,
  };
}

async function problems(described: Described) {
  const uses = { ...defaultUses("/var/lib/heddle"), ...healthy.uses, ...described.uses };
  const reports = await inspect(hostOf(described), uses);
  return reports.flatMap(({ name, problems: found }) =>
    found.map(worded).map(({ summary, fix }) => `${name}: ${summary} | ${fix}`),
  );
}

describe("the checks", () => {
  test("find nothing on a healthy host", async () => {
    expect(await problems({})).toEqual([]);
  });

  test.each<readonly [Described, string]>([
    [{ more: { isRoot: false } }, "only root can read it"],
    [{ outputs: { "nft -j list chains": "" } }, "the ruleset of nftables could not be listed"],
    [
      { files: { "/proc/net/ip_tables_names": "filter\n" } },
      "the IPv4 rules of iptables-legacy could not be listed",
    ],
  ])("do not take a firewall that they cannot read for none: %j", async (described, reason) => {
    const reports = await inspect(hostOf(described), defaultUses("/var/lib/heddle"));
    expect(reports).toContainEqual({ name: "firewall", state: "unknown", problems: [], reason });
  });

  test.each<readonly [name: string, host: Described, expected: RegExp]>([
    ["no nft", { outputs: { "nft --version": "" } }, /^nft: .* missing.* \| apt-get install nftables$/],
    [
      "an old nft",
      { outputs: { "nft --version": "nftables v0.9.3 (Topsy)" } },
      /^nft: nft 0\.9\.3 is too old/,
    ],
    [
      "a kernel without VXLAN",
      {
        files: {
          "/proc/sys/kernel/osrelease": "6.8.0-raspi\n",
          "/lib/modules/6.8.0-raspi/modules.dep": "kernel/drivers/net/veth.ko.zst:\n",
          "/lib/modules/6.8.0-raspi/modules.builtin": "kernel/net/netfilter/nft_reject_inet.ko\n",
        },
      },
      /^kernel: .* no driver vxlan.* \| apt-get install linux-modules-extra-6\.8\.0-raspi$/,
    ],
    [
      "a route into the pool",
      {
        uses: {
          sharedRanges: [
            {
              network: "default",
              pool,
              cidr: parseCidr("10.72.8.0/24"),
              kind: "route",
              use: "the route to 10.72.8.0/24",
            },
          ],
        },
      },
      /^address range: pool 10\.72\.0\.0\/16 .* overlaps the route to 10\.72\.8\.0\/24.* \| heddle network rm default && heddle network create default --pool 10\.\d+\.\d+\.0\/18$/,
    ],
    [
      "the interfaces of flannel",
      {
        uses: {
          sharedRanges: [
            {
              pool: parseCidr("10.244.0.0/16"),
              network: "pods",
              cidr: parseCidr("10.244.1.0/24"),
              kind: "route",
              use: "the route to 10.244.1.0/24 by flannel.1",
            },
          ],
        },
      },
      /^address range: interfaces of flannel .* in pool 10\.244\.0\.0\/16 .* \| recreate its containers .* remove that plugin and reboot this host$/,
    ],
    [
      "a route in the range of service addresses",
      {
        uses: {
          sharedRanges: [
            {
              pool: parseCidr("240.72.0.0/16"),
              network: "service addresses",
              cidr: parseCidr("240.72.8.0/24"),
              kind: "route",
              use: "the route to 240.72.8.0/24",
            },
          ],
        },
      },
      /^address range: range 240\.72\.0\.0\/16 of service addresses overlaps the route to 240\.72\.8\.0\/24.* \| heddle server --service-range 240\.73\.0\.0\/16 fd72/,
    ],
    [
      "another program on port 8500",
      { outputs: { "ss ": 'tcp LISTEN 0 9 127.0.0.1:8500 0.0.0.0:* users:(("consul",pid=7,fd=4))' } },
      /^ports: consul \(process 7\) has 127\.0\.0\.1:8500.* \| heddle up --http 127\.0\.0\.1:8510$/,
    ],
    [
      "a name server on all addresses",
      { outputs: { "ss ": 'udp UNCONN 0 0 0.0.0.0:53 0.0.0.0:* users:(("dnsmasq",pid=7,fd=4))' } },
      /^ports: dnsmasq .* containers have no DNS \| printf .*listen-address=127\.0\.0\.1/,
    ],
    [
      "a name server on the containers' address, with its settings in an unknown place",
      { outputs: { "ss ": 'udp UNCONN 0 0 169.254.1.1:53 0.0.0.0:* users:(("dnsmasq",pid=7,fd=4))' } },
      /^ports: dnsmasq .* port 53 of 169\.254\.1\.1, .* \| configure dnsmasq to leave out/,
    ],
    [
      "systemd-resolved with Heddle as its only server",
      {
        files: {
          "/etc/resolv.conf": "nameserver 127.0.0.53\n",
          "/run/systemd/resolve/resolv.conf": "# none\n",
          "/proc/net/route": "eth0 00000000 010200C0 0003 0 0 0 00000000\n",
        },
      },
      /^resolver: .* \| resolvectl dns eth0 /,
    ],
    [
      "systemd-resolved on a host that has lost its address",
      {
        files: {
          "/etc/resolv.conf": "nameserver 127.0.0.53\n",
          "/run/systemd/resolve/resolv.conf": "# none\n",
          "/proc/net/route": "",
        },
      },
      /^resolver: .* \| this host has no default route either/,
    ],
    [
      "another network list that sorts first",
      { files: { "/etc/cni/net.d/05-other.conf": "", "/etc/cni/net.d/10-heddle.conflist": "" } },
      /^cni: .*05-other\.conf .* \| mv \/etc\/cni\/net\.d\/05-other\.conf /,
    ],
    [
      "a full disk",
      { more: { space: () => ({ freeBytes: 2 ** 20, totalBytes: 2 ** 34 }) } },
      /^disk: .* 1 MiB are free/,
    ],
    [
      "a process with all its files open",
      {
        uses: { pids: [7] },
        files: {
          "/proc/7/limits": "Max open files            4                    4                    files\n",
          ...Object.fromEntries([0, 1, 2, 3].map((fd) => [`/proc/7/fd/${fd}`, ""])),
        },
      },
      /^open files: process 7 .* \| prlimit --pid=7 --nofile=16:16$/,
    ],
  ])("name %s", async (_, host, expected) => {
    expect(await problems(host)).toEqual([expect.stringMatching(expected)]);
  });

  test("ignore Heddle's own resources", async () => {
    const own = [
      { dst: "10.72.0.0/16", type: "unreachable", protocol: "72" },
      { dst: "10.72.1.0/26", dev: "heddle0", protocol: "72" },
    ];
    const listens =
      'tcp LISTEN 0 9 127.0.0.1:8500 0.0.0.0:* users:(("(sd-executor",pid=9,fd=30),("node",pid=7,fd=4),("systemd",pid=1,fd=30))';
    const outputs = { "ip -N -j -4": JSON.stringify(own), "ss ": listens };
    // A container connected to the host.
    const files = { "/proc/net/tcp": "sl\n 0: 080200C0:0016 0401480A:D431 01 0:0\n" };
    expect(await problems({ outputs, files, uses: { isRunning: true, pids: [7] } })).toEqual([]);
  });

  test.each([pool, parseCidr("fd72::/64")])("name the same free pool for %s each time", async (cidr) => {
    const network = "default";
    const sharedRanges = [{ pool: cidr, network, cidr, kind: "route" as const, use: "a route" }];
    const uses = { pools: [{ network, cidr }], sharedRanges };
    const first = await problems({ uses });
    expect(first).toEqual([expect.stringContaining("--pool")]);
    expect(first[0]).not.toContain(`--pool ${cidr}`);
    expect(await problems({ uses })).toEqual(first);
  });

  describe("advise to recreate a network", () => {
    const sharedRanges = [{ pool, network: "default", cidr: pool, kind: "route" as const, use: "a route" }];
    const advice = async (spec?: Partial<NetworkSpec>) => {
      const sharedNetworks = spec
        ? [defineNetwork({ name: "default", pools: [{ cidr: pool }], ...spec }, 0)]
        : [];
      return (await problems({ uses: { sharedRanges, sharedNetworks } })).join().split(" | ")[1];
    };

    test.each<readonly [Partial<NetworkSpec>, string]>([
      [{ backend: "wireguard" }, "--encrypt"],
      [{ policy: "internal" }, "--policy internal"],
      [{ policy: "internal", backend: "auto" }, "--backend auto --policy internal"],
      [{ backend: "vxlan", masquerade: false, mtu: 1400 }, "--backend vxlan --no-masquerade --mtu 1400"],
      [{ advertise: true, labels: { stage: "prod" } }, "--advertise --label stage=prod"],
      [{ pools: [{ cidr: pool, blockPrefix: 24 }] }, "--block-prefix 24"],
    ])("with its options: %j", async (spec, options) => {
      expect((await advice(spec))?.replace(/^.* create default --pool \S+ /, "")).toBe(options);
    });

    test.each([undefined, { pools: [{ cidr: pool, exclude: ["10.72.9.0/24"] }] }])(
      "in words, if no command repeats its settings: %j",
      async (spec) => expect(await advice(spec)).toMatch(/^recreate .* `heddle network show default` lists$/),
    );
  });

  describe("of the disk", () => {
    const mib = 2 ** 20;
    const disk = (freeBytes: number, totalBytes: number, sameDevice = /^\/var\/lib/) =>
      problems({
        more: { space: (path) => ({ freeBytes, totalBytes, device: sameDevice.test(path) ? 1 : 2 }) },
      });

    test("accept a small one that is nearly empty", async () => {
      expect(await disk(63 * mib, 64 * mib)).toEqual([]);
    });

    test("call it full only if it is", async () => {
      expect((await disk(0, 64 * mib)).join()).toContain("is full: less than 1 MiB");
      expect((await disk(63 * mib, 2 ** 34)).join()).toContain("is nearly full: 63 MiB are free");
    });

    test.each([
      [/^\/var/, "journalctl --vacuum-size=100M && apt-get clean"],
      [/^\/var\/(lib|cache)/, "apt-get clean"],
      [/^\/var\/lib/, "delete files on the file system of /var/lib/heddle, or enlarge it"],
    ])("advise only commands that free the file system of %s", async (sameDevice, fix) => {
      expect((await disk(0, 2 ** 34, sameDevice)).join().split(" | ")[1]).toBe(fix);
    });
  });

  test("name the package to install when ports cannot be checked", async () => {
    const reports = await inspect(
      hostOf({ more: { run: async () => undefined } }),
      defaultUses("/var/lib/heddle"),
    );
    expect(reports.find(({ name }) => name === "ports")).toMatchObject({
      state: "unknown",
      reason: "the program ss is missing or failed; run `apt-get install iproute2`",
    });
  });

  test("report an unknown state, and continue, when a program hangs or a permission is missing", async () => {
    const run = async () => undefined;
    const reports = await inspect(hostOf({ more: { isRoot: false, run } }), defaultUses("/var/lib/heddle"));
    expect(reports.find(({ name }) => name === "firewall")).toMatchObject({
      state: "unknown",
      reason: "only root can read it",
    });
    expect(reports.find(({ name }) => name === "disk")).toMatchObject({ state: "ok" });
  });
});

test("a socket that Heddle opens while ss runs is no other program's", async () => {
  const socket = "udp UNCONN 0 0 169.254.1.1:53 0.0.0.0:*";
  const problemsWith = (...outputs: string[]) => {
    const run: HostView["run"] = async (command) =>
      command[0] === "ss" ? outputs.shift() : hostOf({}).run(command);
    return problems({ more: { run }, uses: { pids: [7] } });
  };
  expect(await problemsWith(socket, `${socket} users:(("heddle up",pid=7,fd=4))`)).toEqual([]);
  expect(await problemsWith(socket, socket)).toEqual([expect.stringContaining("another program listens")]);
});
