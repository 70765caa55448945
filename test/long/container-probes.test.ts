/** The container probes on real hosts: they pass strict firewalls that let containers work, and reach no container. */
import { afterAll, beforeAll, expect, test } from "vitest";
import type { ProcessStatus } from "../../api/index.ts";
import { AdviceLab } from "../chaos/advice/advice-lab.ts";
import { waitFor } from "../lab/command.ts";

let lab: AdviceLab;
beforeAll(async () => {
  lab = await AdviceLab.open();
});
afterAll(() => lab?.cluster.dispose());

/** Returns the packets that the counters of a table have seen, in the order of the rules. */
function counts(at: { run(command: string[]): string }): number[] {
  return [...at.run(["nft", "list table inet site"]).matchAll(/packets (\d+)/g)].map(([, count]) =>
    Number(count),
  );
}

test("the probes pass the host's filters, and reach no container and no conntrack entry", async () => {
  const { h2, members } = lab;
  const isProbe = "meta l4proto { tcp, udp } th dport { 7271, 7272, 7273 }";
  const inside = members.slice(1).map(({ container }) => container);
  for (const container of inside)
    container.run([
      "nft",
      `table inet site { chain c { type filter hook prerouting priority -400; ${isProbe} counter; }; }`,
    ]);
  const ways = [
    'iifname "hd*" oifname "hd*"',
    'iifname "hd*" oifname != "hd*"',
    'iifname != "hd*" oifname "hd*"',
  ];
  const rules = ways.flatMap((way) =>
    ["ipv4", "ipv6"].map((family) => `${way} meta nfproto ${family} ct state new counter;`),
  );
  h2.run([
    "nft",
    `table inet site { chain c { type filter hook forward priority 10; ${rules.join(" ")} }; }`,
  ]);
  await waitFor("probes on every way", () => counts(h2).every((count) => count >= 3));
  expect(inside.flatMap(counts)).toEqual([0, 0]);
  expect(h2.run(["conntrack", "-L", "-p", "tcp"])).not.toContain("port=7272");
  h2.run(["nft", "delete table inet site"]);
});

test("a firewall that checks the reverse path and lets only replies out raises no alarm", async () => {
  const { h2, cluster } = lab;
  const reversePath =
    "type filter hook prerouting priority 10; meta nfproto ipv6 fib saddr . iif oif missing drop";
  const replies =
    'type filter hook output priority 0; ct state established accept; oifname "hd*" ip version 4 drop';
  h2.run(["nft", `table inet site { chain a { ${reversePath}; }; chain b { ${replies}; }; }`]);
  const row = await waitFor("the lost probes to be explained", async () => {
    const { components } = JSON.parse(
      (await cluster.http(h2, "GET", "/v1/heddle/status")).body,
    ) as ProcessStatus;
    return components.find(
      ({ name, details }) => name === "host" && JSON.stringify(details).includes("reverse-path rule"),
    );
  });
  expect(row).toMatchObject({ state: "ok" });
  await expect.poll(() => lab.works()).toBe(true);
});

test("the link of the probes gets its address again after a network manager has removed it", async () => {
  lab.h2.run(["sysctl", "-qw", "net.ipv4.conf.all.rp_filter=2"]);
  lab.h2.run(["ip", "address", "flush", "dev", "hdprobe"]);
  await expect
    .poll(() => lab.h2.run(["ip", "address", "show", "dev", "hdprobe"]))
    .toContain("169.254.1.1/32");
});

test("the link of the probes ends with a killed agent", async () => {
  const links = () => lab.h2.run(["ip", "-br", "link"]);
  expect(links()).toContain("hdprobe");
  await lab.cluster.fabric.agent(lab.h2).killHard();
  expect(links()).not.toContain("hdprobe");
});
