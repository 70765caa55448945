/**
 * The packaged units under systemd, with Docker, podman and etcd: hosts come back without a person, in whichever order
 * their parts start. The tests of a group build on each other.
 */
import { existsSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, onTestFailed, test } from "vitest";
import type { ComponentStatus, ProcessStatus } from "../../api/index.ts";
import { waitFor } from "../lab/command.ts";
import { commandPoll } from "../lab/heddle.ts";
import { type PackagedHost, PackagedHosts } from "../lab/packaged-hosts.ts";

const hosts = new PackagedHosts();
afterAll(() => hosts.dispose());

const createNetwork =
  "docker network create -d heddle --ipam-driver heddle --subnet 10.50.0.0/16 -o heddle.network=shop shop";
/** The shell ends at once on SIGTERM, which a first process otherwise ignores. */
const webServer = "box sh -c 'trap exit TERM; httpd -f -p 80 -h /www & wait'";
const idler = "box sh -c 'trap exit TERM; sleep 9999 & wait'";

const running = (host: PackagedHost) => host.sh("docker ps --format '{{.Names}}' | sort | xargs");
const component = (host: PackagedHost, name: string): ComponentStatus | undefined =>
  (JSON.parse(host.sh("heddle status --json")) as ProcessStatus).components.find(
    (each) => each.name === name,
  );

function showLogsOnFailure(...machines: readonly PackagedHost[]): void {
  onTestFailed(() => {
    const look = `
      journalctl -b -o short-monotonic -u 'heddle*' -u docker -u podman-restart | grep -v 'level=info' | tail -n 60 | cut -c1-500
      timeout 9 docker inspect -f '{{.Name}} {{.State.Status}} {{.State.Error}}' $(timeout 9 docker ps -aq)
      heddle status`;
    for (const machine of machines) process.stderr.write(machine.tryRun(["sh", "-c", look]).stdout);
  });
}

describe("a server over etcd with an agent beside it, and a second host", () => {
  let first: PackagedHost;
  let second: PackagedHost;
  const fixedAddress = "10.50.200.7";
  const webAddress = () => second.sh("docker inspect -f '{{.NetworkSettings.Networks.shop.IPAddress}}' web");
  let firstWebAddress: string;

  beforeAll(async () => {
    [first, second] = await Promise.all([hosts.add("first"), hosts.add("second")]);
  });

  async function expectEverythingBack(): Promise<void> {
    await expect.poll(() => running(first), { interval: 500 }).toBe("client");
    await expect.poll(() => running(second), { interval: 500 }).toBe("fixed local sidecar web");
    expect(webAddress()).toBe(firstWebAddress);
    const urls = ["web.service.consul", fixedAddress, `${second.host.address}:8080`];
    for (const url of urls)
      await waitFor(url, () => first.sh(`timeout 5 docker exec client wget -qO- http://${url}`) === "hello");
    await waitFor("podman's container", () => second.sh("podman ps --format '{{.Names}}'") === "pod");
    for (const host of [first, second]) {
      await waitFor("the driver to be ok", () => component(host, "docker-driver")?.state === "ok");
      expect(host.property("heddle-agent", "NRestarts")).toBe("0");
    }
  }

  async function cutPower(): Promise<void> {
    showLogsOnFailure(first, second);
    await Promise.all([first.cutPower(), second.cutPower()]);
  }

  test("server and agent share one configuration file, and the agent gets the HTTP port", () => {
    showLogsOnFailure(first);
    const server = `${first.host.address}:8502`;
    const joining = { server, "join-token": "@/etc/heddle/token" };
    first.configure({ ...joining, grpc: server, store: "etcd:http://127.0.0.1:2379" });
    second.configure(joining);
    first.sh("systemctl enable --now etcd heddle-server");
    const { token } = JSON.parse(first.sh("heddle token create --uses 2 --json")) as { token: string };
    for (const host of [first, second]) host.write("etc/heddle/token", token);
    const answering = () =>
      JSON.parse(first.host.run(["curl", "-sf", "127.0.0.1:8500/v1/heddle/status"])).mode;
    expect(answering()).toBe("server");
    first.sh("systemctl enable --now heddle-agent");
    expect(answering()).toBe("agent");
    first.sh("systemctl restart heddle-server");
    expect(answering()).toBe("agent");
  });

  test("Docker finds the plugin, whether it starts after the agent or before it", async () => {
    showLogsOnFailure(first, second);
    expect(first.sh("ls /run").split("\n")).not.toContain("docker");
    for (const host of [first, second])
      host.sh("systemctl enable --now docker; docker import /srv/box.tar box");
    second.sh("systemctl enable --now heddle-agent");
    for (const host of [first, second]) {
      await waitFor("a server", () => component(host, "server")?.state === "ok");
      await waitFor("the network", () => host.sh(createNetwork));
    }
    const run = "docker run -d --network shop --name";
    first.sh(`${run} client --restart always --dns 169.254.1.1 ${idler}`);
    second.sh(`
      ${run} web --restart always -p 8080:80 -l heddle.service=web -l heddle.port=80 ${webServer}
      ${run} fixed --restart unless-stopped --ip ${fixedAddress} ${webServer}
      ${run} once ${idler}
      ${run} stopped --restart unless-stopped ${idler}
      docker stop stopped
      docker run -d --name sidecar --restart always --network container:web ${idler}
      docker run -d --name local --restart always ${idler}
      heddle netavark install
      podman network create -d heddle -o network=default heddle
      podman import -q /srv/box.tar box
      podman run -d --name pod --restart always --network heddle ${idler.replace("box sh", "box /bin/sh")}
      systemctl enable --now podman-restart`);
    expect(running(second)).toBe("fixed local once sidecar web");
    firstWebAddress = webAddress();
  });

  test("containers with a restart policy are back after a reboot, and the others stay down", async () => {
    showLogsOnFailure(first, second);
    await second.shutDown();
    await hosts.powerOn(second);
    await expectEverythingBack();
  });

  test("they are back after a power cut when the server boots first", async () => {
    await cutPower();
    await hosts.powerOn(first);
    await hosts.powerOn(second);
    await expectEverythingBack();
  });

  test("a host boots without its server, assigns no address, and says which containers wait", async () => {
    await cutPower();
    await hosts.powerOn(second);
    expect(running(second)).toBe("local");
    const waiting = () => component(second, "docker-driver")?.details?.["waiting"];
    await expect.poll(waiting, { interval: 500 }).toHaveLength(3);
    expect(component(second, "docker-driver")).toMatchObject({
      state: "degraded",
      summary: expect.stringContaining("they start when the agent reaches a server"),
    });
    expect(second.sh("ls /sys/class/net")).not.toMatch(/^hd/m);
  });

  test("the containers start when the server is back, also after a restart of the agent", async () => {
    showLogsOnFailure(first, second);
    second.sh("systemctl restart heddle-agent");
    await hosts.powerOn(first);
    await expectEverythingBack();
  });

  test("they are back after a power cut when the store starts last", async () => {
    first.sh("systemctl disable etcd");
    await cutPower();
    await Promise.all([hosts.powerOn(second), hosts.powerOn(first)]);
    expect([running(first), running(second)]).toEqual(["", "local"]);
    first.sh("systemctl start etcd");
    await expectEverythingBack();
  });

  test("the addresses of the containers from before the power cuts are released", async () => {
    const leases = () => second.sh("heddle ipam show").match(/^10\.50\.\S+ +shop +(?!\(this node)\S/gm) ?? [];
    await expect.poll(leases, { interval: 1000 }).toHaveLength(2);
  });

  test("systemd restarts the agent after a crash", () => expectRestart(first, "heddle-agent"));

  test("a node that has left does not come back", async () => {
    expect(second.sh("heddle node leave --force")).toContain("stopped and disabled heddle-agent.service");
    expect(second.property("heddle-agent", "ActiveState")).toBe("inactive");
    expect(second.property("heddle-agent", "UnitFileState")).toBe("disabled");
    await expect.poll(() => first.sh("heddle node ls"), commandPoll).not.toMatch(/^second /m);
  });

  test("systemctl reload reaches server and agent, and heddle down stops both units", async () => {
    await expectReload(first, "heddle-server");
    await expectReload(first, "heddle-agent");
    first.sh("heddle down");
    for (const unit of ["heddle-server", "heddle-agent"])
      expect(first.property(unit, "ActiveState")).toBe("inactive");
    expect(running(first)).toBe("client");
    await Promise.all([first.cutPower(), second.cutPower()]);
  });
});

describe("one host with heddle.service", () => {
  let host: PackagedHost;
  let untouched: readonly string[];

  beforeAll(async () => {
    host = await hosts.add("single");
    untouched = host.snapshot();
  });

  test("it refuses to found a fabric when the configuration names another store", () => {
    showLogsOnFailure(host);
    host.configure({ store: "etcd:http://127.0.0.1:2379" });
    expect(host.tryRun(["systemctl", "start", "heddle"]).status).toBe(1);
    expect(host.sh("heddle down")).toContain("systemctl stop heddle.service");
    expect(host.property("heddle", "ActiveState")).not.toBe("activating");
    expect(host.sh("journalctl --sync; journalctl -u heddle")).toMatch(/heddle.yaml sets store, but/);
    expect(existsSync(join(host.root, "var/lib/heddle/store.sqlite"))).toBe(false);
  });

  test("a fabric that exists goes on with such a configuration, and status reports it", () => {
    host.configure({ "log-level": "info" });
    host.sh("systemctl enable --now heddle");
    host.configure({ store: "etcd:http://127.0.0.1:2379" });
    host.sh("systemctl restart heddle");
    expect(component(host, "configuration")?.summary).toContain("heddle.yaml sets store, but");
    host.configure({ "log-level": "info" });
    host.sh("systemctl restart heddle");
    expect(component(host, "configuration")).toBeUndefined();
  });

  test("systemctl reload reaches the process", () => expectReload(host, "heddle"));

  test("systemd restarts it after a crash", () => expectRestart(host, "heddle"));

  test("heddle down --purge stops the unit and leaves the network as it was", () => {
    expect(host.snapshot()).not.toEqual(untouched);
    host.sh("heddle down --purge --yes");
    expect(host.property("heddle", "ActiveState")).toBe("inactive");
    expect(host.snapshot()).toEqual(untouched);
  });

  test("a container is back after a power cut", async () => {
    showLogsOnFailure(host);
    host.sh(`
      systemctl enable --now heddle docker
      docker import /srv/box.tar box
      ${createNetwork}
      docker run -d --network shop --name web --restart always -p 8080:80 ${webServer}`);
    await host.cutPower();
    await hosts.powerOn(host);
    await expectPage();
  });

  test("a stopped Docker stays stopped behind its socket, and the agent follows its next start", async () => {
    showLogsOnFailure(host);
    const docker = () => component(host, "docker");
    await expect.poll(() => docker()?.state, commandPoll).toBe("ok");
    host.sh("systemctl stop docker");
    await expect.poll(() => docker()?.summary, commandPoll).toContain("it is stopped");
    host.sh("systemctl restart heddle; heddle doctor || true; heddle down --purge --dry-run");
    const states = ["docker.socket", "docker"].map((unit) => host.property(unit, "ActiveState"));
    expect(states).toEqual(["active", "inactive"]);
    host.sh("systemctl start docker");
    await expectPage();
    await expect.poll(() => docker()?.summary, commandPoll).toContain("1 container");
  });

  test("it is back when Docker has given up before the agent starts", async () => {
    showLogsOnFailure(host);
    host.sh("systemctl disable heddle");
    await host.cutPower();
    await hosts.powerOn(host);
    expect(running(host)).toBe("");
    host.sh("systemctl start heddle");
    await expectPage();
  });

  test("on other hardware it serves nothing until the operator confirms the move", async () => {
    showLogsOnFailure(host);
    await host.cutPower();
    host.write("etc/machine-id", `${"1".repeat(32)}\n`);
    await hosts.powerOn(host);
    host.tryRun(["systemctl", "enable", "--now", "heddle"]);
    expect(["ActiveState", "NRestarts"].map((name) => host.property("heddle", name))).toEqual([
      "failed",
      "0",
    ]);
    expect(running(host)).toBe("");
    expect(host.tryRun(["heddle", "status"]).stderr).toContain("`heddle recover machine --moved`");
    host.sh("heddle recover machine --moved");
    await expectPage();
  });

  test("an upgrade restarts nothing where policy-rc.d forbids it", () => {
    const before = host.property("heddle", "MainPID");
    host.write("usr/sbin/policy-rc.d", "#!/bin/sh\nexit 101\n");
    host.sh("chmod +x /usr/sbin/policy-rc.d; dpkg --install /srv/heddle.deb; rm /usr/sbin/policy-rc.d");
    expect(host.property("heddle", "MainPID")).toBe(before);
  });

  test("a removal takes the netavark driver with it", () => {
    const driver = join(host.root, "usr/local/lib/netavark/heddle");
    host.sh("docker rm --force web; heddle netavark install");
    expect(existsSync(driver)).toBe(true);
    host.sh("dpkg --remove heddle");
    expect(existsSync(driver)).toBe(false);
  });

  test("the copy of a machine of heddle init becomes a new machine with another fabric", async () => {
    showLogsOnFailure(host);
    // `heddle init` ends with the findings of `heddle doctor`, which depend on the laboratory.
    const init =
      "heddle init >/dev/null || true; heddle status --ready >/dev/null; cat /etc/heddle/admin.token";
    // Docker would delay the boot, because it waits for the plugin of its network.
    host.sh("systemctl disable --now docker.socket docker");
    const before = host.sh(
      `apt-get purge -y heddle >/dev/null; dpkg --install /srv/heddle.deb >/dev/null; ${init}`,
    );
    await host.cutPower();
    host.write("etc/machine-id", `${"2".repeat(32)}\n`);
    await hosts.powerOn(host);
    expect(host.tryRun(["heddle", "init"]).stderr).toContain("`heddle recover machine --new`");
    host.sh("heddle recover machine --new");
    expect(host.sh(init)).not.toBe(before);
    expect(host.sh("cat /var/lib/heddle/original.*/admin.token")).toBe(before);
  });

  async function expectPage(): Promise<void> {
    const page = () => host.host.run(["curl", "-sf", "-m", "5", `${host.host.address}:8080`]);
    await waitFor("the published port", () => page() === "hello\n");
  }
});

async function expectRestart(host: PackagedHost, unit: string): Promise<void> {
  host.expectFault(/^ended by SIGKILL/);
  host.sh(`systemctl kill --kill-who=main --signal=KILL ${unit}`);
  await waitFor("a new process", () => host.property(unit, "NRestarts") === "1");
  await waitFor("the unit", () => host.property(unit, "ActiveState") === "active");
}

async function expectReload(host: PackagedHost, unit: string): Promise<void> {
  const pid = host.property(unit, "MainPID");
  host.sh(`systemctl reload ${unit}`);
  await waitFor("the reload", () => host.sh(`journalctl -b -u ${unit}`).includes("certificates reloaded"));
  expect(host.property(unit, "MainPID")).toBe(pid);
}
