/** The checks of NAT rules, on rules as iptables-save and nft print them. */
import { describe, expect, test } from "vitest";
import { parseCidr, parseIp } from "../../../base/addr/index.ts";
import { worded } from "../../../test/fixtures/worded.ts";
import type { HostView } from "../host-view.ts";
import { inspect } from "../inspect.ts";
import { defaultUses, type HostUses } from "../uses.ts";
import { containerProbes } from "./container-probes.ts";
import { dnsRedirect, masquerade } from "./nat-rules.ts";

const pool = parseCidr("10.72.0.0/16");
const address = parseIp("192.0.2.8");
const tunnelled: HostUses = {
  ...defaultUses("/var/lib/heddle"),
  pools: [{ network: "default", cidr: pool }],
  underlay: [address],
  peers: [parseIp("192.0.2.9")],
};
const direct: HostUses = {
  ...tunnelled,
  directEnds: [{ from: parseIp("10.72.5.0"), to: parseIp("10.72.9.0") }],
};
const loss = {
  what: "DNS queries",
  family: 4,
  isQuery: true,
  isUntracked: false,
  failsReversePath: false,
} as const;
const losingQueries: HostUses = { ...tunnelled, probes: { losses: [loss] } };

/** `outputs` are by command line. */
async function problems(outputs: Readonly<Record<string, string>>, uses: HostUses): Promise<string[]> {
  const host: HostView = {
    isRoot: true,
    run: async (command) => outputs[command.join(" ")],
    read: () => undefined,
    list: () => [],
    writtenMs: () => undefined,
    space: () => undefined,
    addresses: () => [{ link: "eth0", ip: address, network: parseCidr("192.0.2.0/24") }],
  };
  const reports = await inspect(host, uses, [dnsRedirect, masquerade, containerProbes]);
  expect(reports.flatMap(({ reason }) => reason ?? [])).toEqual([]);
  return reports
    .flatMap((report) => report.problems)
    .map(worded)
    .map(({ summary, fix }) => `${summary} | ${fix}`);
}

function baseChains(family: string, table: string): object[] {
  return ["prerouting", "postrouting"].map((hook) => ({
    chain: {
      family,
      table,
      name: table === "nat" && family === "ip" ? hook.toUpperCase() : hook,
      type: "nat",
      hook,
    },
  }));
}

function iptables(...rules: readonly string[]) {
  const chains = [":PREROUTING ACCEPT [0:0]", ":POSTROUTING ACCEPT [0:0]", ":OTHER - [0:0]"];
  return {
    "nft -j list chains": JSON.stringify({ nftables: baseChains("ip", "nat") }),
    "iptables-nft-save -t nat": ["*nat", ...chains, ...rules.map((rule) => `-A ${rule}`), "COMMIT"].join(
      "\n",
    ),
  };
}

function nft(table: string, ...rules: readonly (readonly object[])[]) {
  const chains = baseChains("inet", table);
  const listed = rules.map((expr, at) => ({ rule: { chain: "postrouting", handle: 7 + at, expr } }));
  return {
    "nft -j list chains": JSON.stringify({ nftables: chains }),
    [`nft -j -t list table inet ${table}`]: JSON.stringify({ nftables: [...chains, ...listed] }),
  };
}

describe("a rule that changes the source", () => {
  const onUplink = "POSTROUTING -o eth0 -j MASQUERADE";
  const kubeProxy = [
    "POSTROUTING -j OTHER",
    "OTHER -m mark ! --mark 0x4000/0x4000 -j RETURN",
    "OTHER -j MASQUERADE",
  ];
  const masquerades = { masquerade: null };

  test("is named, and the exemption stands directly before it", async () => {
    expect(await problems(iptables(...kubeProxy, onUplink), direct)).toEqual([
      expect.stringMatching(
        /^the MASQUERADE rule in chain POSTROUTING of table ip nat .* \| iptables -t nat -I POSTROUTING 2 -s 10\.72\.0\.0\/16 -d 10\.72\.0\.0\/16 .*ACCEPT$/,
      ),
    ]);
    expect((await problems(nft("vpn", [masquerades]), direct)).join()).toContain(
      `| nft insert rule inet vpn postrouting handle 7 ip saddr ${pool} ip daddr ${pool} accept`,
    );
  });

  test("is named if it takes only this node's block", async () => {
    expect(await problems(iptables("POSTROUTING -s 10.72.5.0/26 -j MASQUERADE"), direct)).toHaveLength(1);
  });

  test("is no problem while all paths use a tunnel", async () => {
    expect(await problems(iptables(onUplink), tunnelled)).toEqual([]);
  });

  test.each([
    ["Docker", iptables("POSTROUTING -s 172.17.0.0/16 ! -o docker0 -j MASQUERADE")],
    ["Docker's ports", iptables("POSTROUTING -o docker0 -m addrtype --src-type LOCAL -j MASQUERADE")],
    ["podman", iptables("POSTROUTING -s 10.88.0.0/16 -j OTHER", "OTHER ! -d 224.0.0.0/4 -j MASQUERADE")],
    ["portmap", iptables("POSTROUTING -m mark --mark 0x2000/0x2000 -j MASQUERADE")],
    ["kube-proxy", iptables(...kubeProxy)],
    ["another link", iptables("POSTROUTING -o tun0 -j MASQUERADE")],
    ["an exempted range", iptables("POSTROUTING -d 10.0.0.0/8 -j RETURN", onUplink)],
    ["an exempted set", iptables("POSTROUTING -m set --match-set pods dst -j ACCEPT", onUplink)],
    ["Heddle's services", nft("heddle_services", [masquerades])],
    [
      "a named set",
      nft("vpn", [{ match: { op: "!=", left: { meta: { key: "oifname" } }, right: "@lan" } }, masquerades]),
    ],
    [
      "an unchanged address",
      nft("vpn", [{ snat: { addr: { payload: { protocol: "ip", field: "saddr" } } } }]),
    ],
  ])("is no problem with the rules for %s", async (_, outputs) => {
    expect(await problems(outputs, direct)).toEqual([]);
  });
});

describe("a rule that takes DNS queries", () => {
  const dnat = "-p udp -m udp --dport 53 -j DNAT --to-destination 172.17.0.2:53";

  test("is named instead of the loss", async () => {
    const published = iptables(
      "PREROUTING -m addrtype --dst-type LOCAL -j OTHER",
      `OTHER ! -i docker0 ${dnat}`,
    );
    expect(await problems(published, losingQueries)).toEqual([
      expect.stringMatching(
        /^the DNAT rule in chain OTHER .* \| iptables -t nat -I PREROUTING -d 169\.254\.1\.1 -p udp .* && .* -p tcp /,
      ),
    ]);
  });

  test("is no problem while the probes pass", async () => {
    expect(await problems(iptables(`PREROUTING ${dnat}`), tunnelled)).toEqual([]);
  });

  test("is not blamed if it applies to other clients", async () => {
    expect(await problems(iptables(`PREROUTING -i wlan0 ${dnat}`), losingQueries)).toEqual([
      expect.stringContaining("look for a rule that drops or redirects packets"),
    ]);
  });
});
