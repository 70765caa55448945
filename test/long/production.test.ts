/** The production guide works as it is written. */
import { expect, test } from "vitest";
import { waitFor } from "../lab/command.ts";
import { type Interlude, Reader } from "../manual/reader.ts";

const reader = new Reader();
const etcdPid = "grep -lsa -e '--data-dir=/var/lib/heddle/etc[d]' /proc/[0-9]*/cmdline || true";

/** Leaves three servers, as it has found them. */
const packageAndUnits: Interlude = async (machine) => {
  const [s1, s3] = [machine("s1"), machine("s3")];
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

  s3.sh("apt-get remove -y heddle; test -d /var/lib/heddle/etcd/data");
  expect(s3.sh(etcdPid)).toBe("");
  s3.sh("apt-get install -y /root/heddle_*.deb; systemctl start heddle; heddle down --purge");
  expect([s3.sh(etcdPid), s3.sh("ls /var/lib/heddle").includes("etcd")]).toEqual(["", false]);
  expect(s3.sh("timeout 20 heddle up 2>&1 || true")).toContain("run `heddle server forget s3`");

  // The machine returns as a node, which then becomes a server.
  await waitFor("the server to be forgotten", () => s1.sh("heddle server forget s3"));
  await waitFor("the node to be forgotten", () => s1.sh("heddle node forget s3 --force"));
  s3.sh(`apt-get purge -y heddle; apt-get install -y /root/heddle_*.deb; heddle join ${word("node")}`);
  s3.sh(`heddle join ${word("server")}; heddle kv get drill`);
  expect(s3.property("heddle-agent", "UnitFileState")).toBe("disabled");
  await whole();
};

test("three empty machines become a fabric that survives the loss of one", { timeout: 900_000 }, () =>
  reader.follow(["guides/production.md", packageAndUnits]),
);
