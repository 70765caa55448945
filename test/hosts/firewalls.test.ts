/** Hosts with a firewall: `heddle doctor` names it and fixes it, and `heddle down --purge` leaves it as it was. */
import { afterEach, describe, expect, test } from "vitest";
import { parseCidr, parseIp } from "../../base/addr/index.ts";
import { firewall } from "../../host/doctor/checks/firewall.ts";
import { defaultUses } from "../../host/doctor/uses.ts";
import { inspect } from "../../host/index.ts";
import { worded } from "../fixtures/worded.ts";
import { waitFor } from "../lab/command.ts";
import { commandPoll } from "../lab/heddle.ts";
import type { Host } from "../lab/host.ts";
import { enableUfw, startFirewalld } from "../lab/root/services.ts";
import { difference } from "../lab/test-cluster.ts";
import { allKnown, unknownRulesOn, viewOf } from "../lab/unknown-rules.ts";
import { Trial } from "./trial.ts";

interface Kind {
  readonly name: string;
  readonly start: (host: Host) => unknown;
}

const kinds: readonly Kind[] = [
  {
    name: "ufw",
    start: (host) => {
      host.run(["ufw", "allow", "22/tcp"]);
      enableUfw(host);
    },
  },
  {
    name: "firewalld",
    start: async (host) => {
      await startFirewalld(host);
      // Chains of a zone are made when it is first used, and never removed.
      for (const action of ["add", "remove"])
        host.run(["firewall-cmd", "-q", "--zone=trusted", `--${action}-interface=lab0`]);
    },
  },
  {
    // As in some cloud images.
    name: "iptables",
    start: (host) => {
      const accepted = ["-m conntrack --ctstate RELATED,ESTABLISHED", "-i lo", "-p tcp --dport 22"];
      const rules = [
        ...accepted.map((rule) => `INPUT ${rule} -j ACCEPT`),
        "INPUT -j REJECT --reject-with icmp-host-prohibited",
        "FORWARD -j REJECT --reject-with icmp-host-prohibited",
      ];
      for (const rule of rules) host.run(["iptables", "-A", ...rule.split(" ")]);
    },
  },
];

describe("a host with a firewall", () => {
  let trial: Trial | undefined;
  afterEach(() => trial?.dispose());

  test.each(kinds)(
    "$name: doctor fixes it, everything works, it is left as it was",
    async ({ name, start }) => {
      trial = new Trial();
      const { own } = trial;
      await start(own);
      const before = own.snapshot();
      await trial.connect();
      await trial.up();

      const [found, ...more] = trial.doctor().obstacles;
      expect(more).toEqual([]);
      expect(found?.summary).toMatch(new RegExp(`^${name} blocks traffic between containers, `));
      // The status does not wait for a slow check of the host.
      await expect
        .poll(() => own.run(own.heddle("status")), commandPoll)
        .toContain(`${found?.summary}\n  fix   ${found?.cure}\n`);
      expect(trial.doctor("--fix")).toMatchObject({ status: 0, obstacles: [] });
      await trial.works();
      expect(await unknownRulesOn(own)).toMatchObject(allKnown);

      await trial.leave();
      await trial.connectionWorks();
      expect(difference(before, own.snapshot())).toEqual([]);
    },
  );

  test("iptables: doctor opens the port of a server that runs without an agent", async () => {
    trial = new Trial();
    const { own, other } = trial;
    own.run(["iptables", "-A", "INPUT", "-i", "eth0", "-j", "REJECT"]);
    const server = own.start(
      own.heddle("server", "--grpc", "0.0.0.0:8502", "--data-dir", own.dataDir, "--json"),
    );
    await waitFor("the server", () => server.stdout.includes("\n"));
    const connect = () => other.tryRun(["busybox", "nc", "-w1", own.address, "8502"]).status;
    expect(connect()).not.toBe(0);
    expect(trial.doctor().obstacles).toMatchObject([
      { summary: expect.stringContaining("agents joining (TCP 8502)") },
    ]);
    expect(trial.doctor("--fix")).toMatchObject({ status: 0, obstacles: [] });
    expect(connect()).toBe(0);
    const text = own.run(own.heddle("doctor", "--data-dir", own.dataDir));
    expect(text).toContain("not checked: pools, uplink and configured ports (no agent runs)");
    expect(text).toContain("run `heddle status --fabric`");
  });

  for (const { name, start } of kinds)
    test(`${name}: the commands for a direct path and a public address open them`, async () => {
      trial = new Trial();
      const { own } = trial;
      await start(own);
      const host = viewOf(own);
      // No stock rule keeps the fast path off.
      expect(await unknownRulesOn(own)).toMatchObject(allKnown);
      const cidr = parseCidr("10.72.0.0/16");
      const uses = {
        ...defaultUses(own.dataDir),
        pools: [{ network: "default", cidr }],
        directPools: [cidr],
        publicTargets: [{ address: parseIp("10.77.1.200"), ip: parseIp("10.72.0.9"), port: 80 }],
      };
      const problems = async () =>
        (await inspect(host, uses, [firewall])).flatMap((report) => report.problems).map(worded);
      const [found] = await problems();
      expect(found?.fix).toContain(cidr);
      own.run(["sh", "-ec", found?.fix ?? ""]);
      expect(await problems()).toEqual([]);
      expect(await unknownRulesOn(own)).toMatchObject(allKnown);
      if (name !== "ufw") return;
      own.run(["ufw", "reload"]);
      expect(await problems()).toEqual([]);
      for (const command of found?.safeFix?.reverse ?? []) own.run(command);
      own.run(["ufw", "reload"]);
      expect(await problems()).toEqual([found]);
    });

  test("ufw: --fix leaves a denied port to the operator, whose command opens it", () => {
    trial = new Trial();
    const { own } = trial;
    enableUfw(own);
    own.run(["ufw", "deny", "4789/udp"]);
    const { obstacles } = trial.doctor("--fix");
    expect(obstacles).toMatchObject([
      { summary: expect.stringContaining("an exception to your rules in chain ufw-user-input") },
    ]);
    for (const { cure } of obstacles) own.run(["sh", "-ec", cure]);
    expect(trial.doctor()).toMatchObject({ status: 0, obstacles: [] });
  });

  test("nftables: the rules that doctor prints open a table of the host's own", async () => {
    trial = new Trial();
    const { own } = trial;
    const accepted = "ct state established,related accept; tcp dport 22 accept; meta l4proto icmp accept";
    const input = `chain in { type filter hook input priority 0; policy drop; iifname lo accept; ${accepted}; }`;
    const forward =
      "chain through { type filter hook forward priority 0; policy drop; ct state established accept; }";
    own.run(["nft", `table inet site { ${input}; ${forward}; }`]);
    await trial.connect();
    await trial.up();
    const { obstacles } = trial.doctor("--fix");
    expect(obstacles).toMatchObject([{ summary: expect.stringMatching(/^nftables blocks /) }]);
    for (const { cure } of obstacles) own.run(["sh", "-ec", cure]);
    expect(trial.doctor()).toMatchObject({ status: 0, obstacles: [] });
    await trial.works();
    expect(await unknownRulesOn(own)).toMatchObject(allKnown);
  });
});
