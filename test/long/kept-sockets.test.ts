/** Under systemd, clients only wait while Heddle restarts: on a server's machine and on a node. The tests build on each other. */
import {
  afterAll,
  beforeAll,
  beforeEach,
  describe,
  expect,
  onTestFailed,
  onTestFinished,
  test,
} from "vitest";
import { waitFor } from "../lab/command.ts";
import { PackagedHosts } from "../lab/packaged-hosts.ts";
import {
  addServer,
  lookUpDuring,
  type RestartFabric,
  startClient,
  startRestartFabric,
} from "../lab/restart-fabric.ts";

const hosts = new PackagedHosts();
let machines: RestartFabric;

beforeAll(async () => {
  machines = await startRestartFabric(hosts);
}, 400_000);
afterAll(() => hosts.dispose());

describe.each(["heddle-agent", "heddle"] as const)("%s", (unit) => {
  const machine = () => machines[unit];
  const faultsDuring = async (command: string) => (await lookUpDuring(machine(), command)).faults;

  beforeEach(() =>
    onTestFailed(
      () => void process.stderr.write(machine().sh("journalctl -u 'heddle*' -n 60 -o short-precise")),
    ),
  );

  test("a restart and an upgrade lose no query and no lock, and a container starts meanwhile", async () => {
    const token = machines.heddle.sh("cat /etc/heddle/admin.token");
    const holder = startClient(machine(), "lock-holder.ts", `locks/${unit}`, token);
    onTestFinished(() => holder.killHard());
    await waitFor("the lock", () => holder.stdout.includes("held") || undefined);
    const restartAndUpgrade = `systemctl --no-block restart ${unit}
      docker run --rm --network shop box sleep 0
      systemctl start ${unit}
      dpkg --install /srv/heddle.deb`;
    expect(await faultsDuring(restartAndUpgrade)).toBe("");
    machines.heddle.sh(`heddle kv put locks/${unit} last`);
    await waitFor("the holder's end", () => !holder.running || undefined);
    expect(holder.stdout).toBe("held\nkept\n");
  });

  test("a restart answers more watchers of a key than an agent has calls", async () => {
    const token = machines.heddle.sh("cat /etc/heddle/admin.token");
    const watchers = startClient(machine(), "key-watchers.ts", `watched/${unit}`, token, "1300");
    onTestFinished(() => watchers.killHard());
    await waitFor("the watchers", () => watchers.stdout.includes("waiting") || undefined);
    machine().sh(`systemctl restart ${unit}`);
    // The next process holds the queries that the previous one had not yet accepted.
    machines.heddle.sh(`heddle kv put watched/${unit} last`);
    await waitFor("their end", () => !watchers.running || undefined);
    expect(watchers.stdout).toBe("waiting\n200\n");
  });

  test("after kill -9, the queries that were waiting get their answers", async () => {
    machine().expectFault(/^ended by SIGKILL/);
    const faults = await faultsDuring(`systemctl kill -s KILL --kill-who=main ${unit}`);
    // The process may have taken one query of each listener with it.
    expect(faults.split("\n").length - 1, faults).toBeLessThanOrEqual(2);
  });
});

test("a server loses no query in a restart while its etcd and its engine hang, nor when they continue", async () => {
  const first = machines.heddle;
  await addServer(hosts, machines, "third");
  const pids = first.sh("grep -lxE 'etcd|dockerd' /proc/[0-9]*/comm | cut -d/ -f3 | xargs");
  const { faults } = await lookUpDuring(
    first,
    `trap 'kill -CONT ${pids}' EXIT; kill -STOP ${pids}; systemctl restart heddle; heddle status >/tmp/status || true`,
  );
  expect(faults).toBe("");
  expect(first.sh("cat /tmp/status")).toMatch(/^store +failed/m);
  expect(first.sh("heddle status")).toMatch(/^store +ok/m);
});

describe("the kept sockets", () => {
  const node = () => machines["heddle-agent"];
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
