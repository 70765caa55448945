/**
 * Under systemd, clients only wait while Heddle restarts: on a server's machine and on a node. The tests build on each
 * other. They print the longest delay of a query, which docs/performance.md quotes.
 */
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, onTestFailed, onTestFinished, test } from "vitest";
import { type Background, waitFor } from "../lab/command.ts";
import { type PackagedHost, PackagedHosts } from "../lab/packaged-hosts.ts";

const hosts = new PackagedHosts();
const machines: Record<string, PackagedHost> = {};
const web = { name: "web.service.consul", address: "192.0.2.7" };
let token: string;

beforeAll(async () => {
  const [first, second] = await Promise.all([hosts.add("first"), hosts.add("second")]);
  Object.assign(machines, { heddle: first, "heddle-agent": second });
  second.sh(`heddle join ${JSON.parse(first.sh("heddle init --json")).join}`);
  first.sh(
    `heddle network create shop --pool 10.50.0.0/16; heddle service register --name web --address ${web.address}`,
  );
  token = first.sh("cat /etc/heddle/admin.token");
  for (const machine of [first, second])
    machine.sh(`systemctl start docker; docker import /srv/box.tar box
      docker network create -d heddle --ipam-driver heddle --subnet 10.50.0.0/16 shop`);
}, 400_000);
afterAll(() => hosts.dispose());

function client(machine: PackagedHost, script: string, ...words: readonly string[]): Background {
  const started = machine.host.start([
    process.execPath,
    join(import.meta.dirname, "../lab", script),
    ...words,
  ]);
  onTestFinished(() => started.killHard());
  onTestFailed(() => void process.stderr.write(machine.sh("journalctl -u 'heddle*' -n 60 -o short-precise")));
  return started;
}

/** Looks up a name on both listeners during the change. Returns the faults. */
async function lookUpDuring(machine: PackagedHost, what: string, change: string): Promise<string> {
  const streams = [
    ["127.0.0.1", "8600"],
    ["169.254.1.1", "53"],
  ].map((server) => client(machine, "lookup-stream.ts", web.name, web.address, ...server));
  const further = async (answers: number) => {
    const goals = streams.map(({ stdout }) => stdout.length + answers);
    await waitFor(
      "further answers",
      () => streams.every(({ stdout }, at) => stdout.length >= (goals[at] ?? 0)) || undefined,
    );
  };
  await further(5);
  machine.sh(change);
  // The answers that have waited come first. A lost query is reported after 100 later ones.
  await waitFor("the next process", () => machine.sh("heddle status"));
  await further(1);
  await further(120);
  const slowest = streams.map(({ stderr }) => stderr.trim().split("\n").at(-1));
  process.stdout.write(`${what}: the slowest answers took ${slowest.join(" and ")} ms\n`);
  return streams.map(({ stdout }) => stdout.replaceAll(/\.{2,}|^\.$/g, "")).join("");
}

describe.each(["heddle-agent", "heddle"])("%s", (unit) => {
  const machine = () => machines[unit] as PackagedHost;

  test("a restart and an upgrade lose no query and no lock, and a container starts meanwhile", async () => {
    const holder = client(machine(), "lock-holder.ts", `locks/${unit}`, token);
    await waitFor("the lock", () => holder.stdout.includes("held") || undefined);
    expect(await lookUpDuring(machine(), `restart of ${unit}`, `systemctl restart ${unit}`)).toBe("");
    expect(await lookUpDuring(machine(), `upgrade of ${unit}`, "dpkg --install /srv/heddle.deb")).toBe("");
    machine().sh(`systemctl --no-block restart ${unit}; docker run --rm --network shop box sleep 0`);
    machine().sh(`systemctl start ${unit}`);
    machines["heddle"]?.sh(`heddle kv put locks/${unit} last`);
    await waitFor("the holder's end", () => !holder.running || undefined);
    expect(holder.stdout).toBe("held\nkept\n");
  });

  test("after kill -9, the queries that were waiting get their answers", async () => {
    const faults = await lookUpDuring(
      machine(),
      `kill of ${unit}`,
      `systemctl kill -s KILL --kill-who=main ${unit}`,
    );
    // The process may have taken one query of each listener with it.
    expect(faults.split("\n").length - 1, faults).toBeLessThanOrEqual(2);
  });
});

describe("the kept sockets", () => {
  const node = () => machines["heddle-agent"] as PackagedHost;
  /** Reads the kernel's table of TCP sockets. */
  const listeners = (port: number) =>
    node()
      .sh("cat /proc/net/tcp")
      .split("\n")
      .map((line) => line.trim().split(/\s+/))
      .filter(
        ([, local = "", , state]) =>
          state === "0A" && Number.parseInt(local.split(":")[1] ?? "", 16) === port,
      )
      .map(([, local]) => local?.split(":")[0]);

  test("follow a changed configuration, also to another address of the same port", async () => {
    node().sh(`printf 'http: 0.0.0.0:8500\\ninsecure: true\\ndns: 127.0.0.1:8601\\n' >/tmp/more
      cp /etc/heddle/heddle.yaml /tmp/before; cat /tmp/more >>/etc/heddle/heddle.yaml; systemctl restart heddle-agent`);
    await expect.poll(() => [8500, 8600, 8601].map(listeners)).toEqual([["00000000"], [], ["0100007F"]]);
    expect(node().property("heddle-agent", "NRestarts")).toBe("0");
    node().sh("cp /tmp/before /etc/heddle/heddle.yaml; systemctl restart heddle-agent");
  });

  test.each([
    [
      "whose unit has no store, as after a downgrade",
      "FileDescriptorStoreMax=0\nUnsetEnvironment=HEDDLE_KEEP_SOCKETS LISTEN_FDNAMES",
    ],
    ["that does not keep them", "Environment=HEDDLE_KEEP_SOCKETS=0"],
  ])("leave their ports to a process %s", async (_, settings) => {
    const dropIn = "etc/systemd/system/heddle-agent.service.d/sockets.conf";
    const restart = "systemctl daemon-reload; systemctl restart heddle-agent";
    node().write(dropIn, `[Service]\n${settings}\n`);
    node().sh(restart);
    expect([node().property("heddle-agent", "NFileDescriptorStore"), listeners(8500)]).toEqual([
      "0",
      ["0100007F"],
    ]);
    node().sh(`rm /${dropIn}; ${restart}`);
    await expect.poll(() => node().property("heddle-agent", "NFileDescriptorStore")).not.toBe("0");
  });

  test("close when the next process cannot start, and when the unit stops", async () => {
    node().sh("echo 'no-such-key: 1' >>/etc/heddle/heddle.yaml; systemctl restart heddle-agent || true");
    await expect.poll(() => listeners(8500)).toEqual([]);
    node().sh("cp /tmp/before /etc/heddle/heddle.yaml; systemctl restart heddle-agent");
    expect(listeners(8500)).toEqual(["0100007F"]);
    node().sh("systemctl stop heddle-agent");
    await expect.poll(() => [8500, 8600, 53].flatMap(listeners)).toEqual([]);
  });
});
