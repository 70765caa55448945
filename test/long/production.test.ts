/** The guide to three servers works as it is written, and so do the operations of the second day, under continuous traffic. */
import { expect, test } from "vitest";
import { parse } from "yaml";
import { waitFor } from "../lab/command.ts";
import type { PackagedHost } from "../lab/packaged-hosts.ts";
import { productionSettings } from "../lab/production-fabric.ts";
import { firstDay, secondDay } from "../manual/production-course.ts";
import { type Interlude, type InterruptedPage, Reader } from "../manual/reader.ts";
import { ShopTraffic } from "../manual/shop-traffic.ts";

const path = "guides/servers.md";
const reader = new Reader();
const etcdPid = "grep -lsa -e '--data-dir=/var/lib/heddle/etc[d]' /proc/[0-9]*/cmdline || true";

const settingsOf = (machine: PackagedHost): unknown => parse(machine.sh("cat /etc/heddle/heddle.yaml"));

/** The laboratory that stands for this fabric in other tests must have the same settings. */
const likeTheLaboratory: Interlude = async (machine) => {
  const drawn = { "default-pool": expect.anything() };
  expect(settingsOf(machine("s1"))).toEqual({ ...productionSettings.firstServer, ...drawn });
  expect(settingsOf(machine("s2"))).toEqual(productionSettings.furtherServer);
  expect(machine("s1").sh("command -v etcd || true")).toBe("");
};

/** Leaves three servers, as it has found them. */
const packageAndUnits: Interlude = async (machine) => {
  const s1 = machine("s1");
  const s3 = machine("s3");
  const whole = () =>
    waitFor("three servers", () => s1.sh("heddle status --fabric").match(/3 of 3 members/) ?? undefined);
  const word = (role: string) =>
    JSON.parse(s1.sh(`heddle token create --role ${role} --json`)).join as string;
  await whole();
  const pid = s3.sh(etcdPid);
  expect(pid).not.toBe("");
  s3.sh("systemctl restart heddle");
  expect(s3.sh(etcdPid)).toBe(pid);
  expect(s3.sh("ls /var/lib/heddle-backup; curl -s -XPUT 127.0.0.1:8500/v1/kv/a")).toMatch(
    /snapshot.*denied/s,
  );
  expect(JSON.parse(s3.sh(`heddle join ${word("server")} --json --dry-run`)).changes).toEqual([]);

  // Neither the packages nor a purge of the network delete a voter.
  for (const command of [
    "apt-get purge -y heddle",
    "apt-get purge -y heddle-etcd",
    "heddle down --purge --yes --delete-etcd-data",
  ])
    expect(s3.sh(`! ${command} 2>&1`)).toContain("run `heddle server leave` first");
  expect(s3.sh(etcdPid)).toBe(pid);
  s3.sh("heddle down --purge --yes; test -d /var/lib/heddle/etcd/data");
  expect(s3.sh(etcdPid)).toBe("");
  const record = "/var/lib/heddle/etcd/member.json";
  s3.sh(`mv ${record} /root/member.json; echo damaged > ${record}`);
  expect(s3.sh("! apt-get purge -y heddle 2>&1")).toContain("it may still vote");
  s3.sh(`mv /root/member.json ${record}; systemctl start heddle`);
  await whole();

  // A server without its member still has an agent, which names the cure.
  s3.sh(
    "heddle down --purge --yes --delete-etcd-data --force; test ! -e /var/lib/heddle/etcd; systemctl start heddle",
  );
  expect(s3.sh("! heddle status")).toMatch(/^store +failed .*run `heddle server forget s3`.*^dns /ms);

  // The machine returns as a node, which then becomes a server.
  await waitFor("the machine to be forgotten", () => s1.sh("heddle forget s3 --force"));
  s3.sh(`apt-get purge -y heddle; apt-get install -y /root/heddle_*.deb; heddle join ${word("node")}`);
  expect(settingsOf(s3)).toEqual(productionSettings.node(s1.host.address));
  s3.sh(`heddle join ${word("server")}; heddle kv get drill`);
  expect(s3.property("heddle-agent", "UnitFileState")).toBe("disabled");
  await whole();
};

/** No later etcd is at hand, so a copy with the next patch number stands in for the program of a newer package. */
const installNewerEtcd = String.raw`
etcd=/usr/lib/heddle/etcd
old=$($etcd --version | sed -n 's/^etcd Version: //p')
new=$(echo $old | awk -F. -v OFS=. '{ $3++; print }')
perl -0777 -pe "s/\Q$old\E/$new/g" $etcd >$etcd.new
chmod +x $etcd.new
mv $etcd.new $etcd
echo $new`;

/** The lookups of 10 s, for the step at which the page announces a gap. */
const lostAnswersMax = 50;

function underTraffic(): InterruptedPage {
  let traffic: ShopTraffic;
  let newerEtcd: string;
  const checkAfter = async (what: string, allowed?: Parameters<ShopTraffic["check"]>[0]) => {
    const seconds = await traffic.check(allowed);
    process.stdout.write(`Longest time without a write during ${what}: ${seconds.toFixed(1)} s\n`);
  };
  return {
    path,
    adapt: () => secondDay,
    before: {
      "Replace a lost server": async (machine) => {
        traffic = new ShopTraffic(machine("s1"), machine("w1"));
        await traffic.check();
      },
      "Retire a running server": async (machine) => {
        await checkAfter("the replacement");
        expect(machine("s2").sh("heddle node leave 2>&1 || true")).toContain("`heddle server leave` first");
      },
      "Lose the quorum": () => checkAfter("the retirement"),
      "Restore keys or policies": () => checkAfter("the lost quorum", { mayLoseWrites: true }),
      "Upgrade Heddle": () => checkAfter("the rotations"),
      "Upgrade etcd": async (machine) => {
        await checkAfter("the upgrade of Heddle", { lostAnswersMax });
        for (const name of ["s1", "s2", "s3"]) newerEtcd = machine(name).sh(installNewerEtcd);
      },
      Purge: async (machine) => {
        const upgraded = () =>
          machine("s1").sh("heddle server ls || true").split(`answering ${newerEtcd}`).length - 1;
        await expect.poll(upgraded, { interval: 4000, timeout: 200_000 }).toBe(3);
        await checkAfter("the upgrade of etcd");
        traffic.stop();
      },
    },
  };
}

const nothingLeft: Interlude = async (machine) => {
  const files = "ls -d /etc/heddle /var/lib/heddle* 2>/dev/null || true";
  for (const name of ["s1", "s2", "s3", "w1"])
    expect(machine(name).sh(`${etcdPid}; ${files}`), name).toBe("");
};

test("three empty machines become a fabric that survives its second day", { timeout: 1_500_000 }, () =>
  reader.follow([
    { path, adapt: () => firstDay },
    likeTheLaboratory,
    packageAndUnits,
    underTraffic(),
    nothingLeft,
  ]),
);
