/**
 * podman 5 with netavark on Debian 13, with Heddle's package: labels, services, names beside other networks, tenants and Quadlets.
 * The tests build on each other.
 */
import { afterAll, beforeAll, beforeEach, describe, expect, onTestFailed, test } from "vitest";
import type { ProcessStatus } from "../../api/index.ts";
import { waitFor } from "../lab/command.ts";
import { type PackagedHost, PackagedHosts } from "../lab/packaged-hosts.ts";
import { expectOnlyOwn, letEverybodyReadNames, twins } from "../lab/twin-tenants.ts";

const hosts = new PackagedHosts();
let server: PackagedHost;
let host: PackagedHost;
let adminToken: string;
const poll = { interval: 500 };

const serving = "trap exit TERM; httpd -f -p 80 -h /www & wait";
const webServer = `box /bin/sh -c '${serving}'`;
const policy = `
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: { name: database, namespace: shop }
spec:
  podSelector: { matchLabels: { app: db } }
  policyTypes: [Ingress, Egress]
  ingress: [{ from: [{ podSelector: { matchLabels: { app: web } } }] }]
`;
const pod = `
apiVersion: v1
kind: Pod
metadata: { name: store, labels: { app: db, heddle.service: store, heddle.port: "80" } }
spec:
  containers: [{ name: main, image: localhost/box, command: [/bin/sh, -c, "${serving}"] }]
`;

function row(name: string) {
  const status = host.host.run([
    "curl",
    "-sf",
    "--oauth2-bearer",
    adminToken,
    "127.0.0.1:8500/v1/heddle/status",
  ]);
  return (JSON.parse(status) as ProcessStatus).components.find((each) => each.name === name);
}

const problems = () => row("podman")?.problems ?? [];
/** Returns the page, or the last words of wget's error. */
const get = (client: string, name: string) =>
  host.sh(`podman exec ${client} /bin/wget -qO- -T 3 http://${name} 2>&1 | sed 's/.*: //'`);
const refused = "download timed out";
const running = () => host.sh("podman ps --format '{{.Names}}' | sort | xargs");

/** Runs the command in the fix of the only problem, which must have this code. */
function followFix(code: string): void {
  const found = problems();
  expect(found).toMatchObject([{ code }]);
  host.sh(/`(.*)`/.exec(found[0]?.fix ?? "")?.[1] ?? "false");
}

beforeAll(async () => {
  [server, host] = await Promise.all([hosts.add("server"), hosts.add("host")]);
  const address = `${server.host.address}:8502`;
  server.configure({ grpc: address, acl: "deny" });
  server.write("srv/policy.yaml", policy);
  server.sh(`
    systemctl enable --now heddle
    heddle network create shop --pool 10.50.0.0/16
    heddle policy apply /srv/policy.yaml`);
  adminToken = JSON.parse(server.sh("heddle acl bootstrap --json")).SecretID;
  letEverybodyReadNames(server.host, adminToken);
  host.configure({ server: address, "join-token": "@/etc/heddle/token" });
  host.write("etc/heddle/token", JSON.parse(server.sh("heddle token create --json")).token);
  host.sh("systemctl enable --now heddle-agent; heddle netavark install; podman import -q /srv/box.tar box");
  await waitFor("the network", () => host.sh("podman network create -d heddle shop"));
});
beforeEach(() => {
  const look =
    "journalctl -b -o short-monotonic | grep -Ev 'level=info|libpod|conmon| m=[+]' | tail -n 30 | cut -c1-300; heddle status";
  onTestFailed(() => void process.stderr.write(host.tryRun(["sh", "-c", look]).stdout));
});
afterAll(() => hosts.dispose());

describe("labels", () => {
  test("a policy selects containers by their labels, without podman's socket", async () => {
    for (const app of ["db", "web", "other"])
      host.sh(`podman run -d --name ${app} -l app=${app} --network shop ${webServer}`);
    await expect.poll(() => get("web", "db"), poll).toBe("hello");
    expect(get("other", "db")).toBe(refused);
    expect(row("podman")).toMatchObject({ state: "ok", details: { containers: 3 } });
  });

  test("the policies apply to the first packet of a container", () => {
    const once = (app: string, name: string) =>
      host.sh(
        `podman run --rm -l app=${app} --network shop --cap-add NET_RAW box /bin/busybox ping -c 1 -W 3 ${name} || true`,
      );
    expect(once("web", "db")).toContain(" 1 packets received");
    expect(once("db", "web")).toContain(" 0 packets received");
  });

  test("a pod of `podman kube play` has the labels of its manifest", async () => {
    host.write("srv/pod.yaml", pod);
    host.sh("podman kube play --network shop /srv/pod.yaml");
    await expect.poll(() => get("web", "store"), poll).toBe("hello");
    expect(get("other", "store")).toBe(refused);
  });

  test("services need podman's socket, as the status says", async () => {
    followFix("podman-socket-missing");
    await expect.poll(() => get("web", "store.service.consul"), poll).toBe("hello");
    host.sh(`podman run -d --name api -l heddle.service=api -l heddle.port=80 --network shop ${webServer}`);
    await expect.poll(() => get("web", "api.service.consul"), poll).toBe("hello");
    expect(row("podman")).toMatchObject({ state: "ok", details: { services: 2 } });
  });

  test("labels and services outlast a restart of the agent, and Docker's registrar leaves them alone", async () => {
    host.sh(`
      systemctl start docker
      docker import /srv/box.tar box
      docker run -d --network host -l heddle.service=beside -l heddle.port=81 box sleep 999
      systemctl restart heddle-agent`);
    const services = () =>
      Object.keys(JSON.parse(host.host.run(["curl", "-sf", "127.0.0.1:8500/v1/catalog/services"])));
    await expect.poll(services, poll).toEqual(expect.arrayContaining(["api", "beside", "store"]));
    await expect
      .poll(() => row("docker")?.details, poll)
      .toMatchObject({ engine: "connected", registrations: 1 });
    expect(row("podman")).toMatchObject({ state: "ok", details: { services: 2 } });
    expect(get("other", "db")).toBe(refused);
    host.sh("podman rm -f api; podman kube down /srv/pod.yaml");
    await expect.poll(() => row("podman")?.details?.["services"], poll).toBe(0);
    expect(services()).toContain("beside");
    // Docker's policy also drops the packets on podman's own bridges.
    host.sh("iptables -P FORWARD ACCEPT");
  });

  test("a policy selects a pod by its labels, and by those of its members", async () => {
    for (const [ofPod, ofMember] of [
      ["-l app=db", ""],
      ["", "-l app=db"],
    ]) {
      host.sh(`
        podman pod create --replace --name pair --network shop ${ofPod}
        podman run -d --name member --pod pair ${ofMember} ${webServer}`);
      await expect.poll(() => get("web", "pair"), poll).toBe("hello");
      await expect.poll(() => get("other", "pair"), poll).toBe(refused);
    }
    expect(problems()).toEqual([]);
    host.sh("podman pod rm -f pair");
  });

  test("a container that podman does not report is closed until it has labels in its network's options", async () => {
    const podman = "podman --root /srv/store --runroot /run/store";
    const run = (network: string) =>
      host.sh(`${podman} run -d --replace --name hidden -l app=db --network ${network} ${webServer}`);
    host.sh(`${podman} import -q /srv/box.tar box`);
    run("shop");
    expect(problems()).toMatchObject([
      { code: "podman-labels-unknown", fix: expect.stringContaining("--network NAME:app=web") },
    ]);
    await expect.poll(() => get("other", "hidden"), poll).toBe(refused);
    run("shop:app=db");
    await expect.poll(() => get("web", "hidden"), poll).toBe("hello");
    expect(get("other", "hidden")).toBe(refused);
    expect(problems()).toEqual([]);
    host.sh(`${podman} rm -f hidden`);
  });
});

describe("names", () => {
  const run = (options: string) => host.sh(`podman run -d --replace --name both ${options} ${webServer}`);

  test("those of Heddle and of a second network resolve after the fix of the status", async () => {
    host.sh(`podman network create plain; podman run -d --name neighbour --network plain ${webServer}`);
    run("--network shop --network plain");
    followFix("podman-names");
    host.sh("podman restart both");
    for (const name of ["web", "neighbour", "web.shop.docker.heddle"])
      await expect.poll(() => get("both", name), { ...poll, message: name }).toBe("hello");
    expect(host.sh("podman exec both /bin/busybox nslookup -type=a server.node.consul.")).toContain(
      server.host.address,
    );
    expect(problems()).toEqual([]);
    host.sh("podman rm -f neighbour");
  });

  test("an internal network of podman must do without its name server", async () => {
    host.sh("podman network create --internal inner");
    run("--network shop --network inner");
    expect(problems()).toMatchObject([{ fix: expect.stringContaining("recreate inner with --disable-dns") }]);
    host.sh("podman network rm -f inner; podman network create --internal --disable-dns inner");
    run("--network shop --network inner");
    expect(get("both", "web")).toBe("hello");
    expect(problems()).toEqual([]);
  });

  test("a network without IPv4 gets them by the fix of the status", async () => {
    server.sh("heddle network create six --pool fd60::/64");
    await waitFor("the network", () => host.sh("podman network create -d heddle six"));
    host.sh(`podman run -d --name v6 --network six ${webServer}`);
    expect(problems()).toMatchObject([
      { code: "podman-names", fix: expect.stringContaining("`heddle network update NAME --pool CIDR`") },
    ]);
    server.sh("heddle network update six --pool 10.60.0.0/16; heddle wait");
    host.sh(`podman restart v6; podman run -d --name dual --network six ${webServer}`);
    await expect.poll(() => get("v6", "dual"), poll).toBe("hello");
    expect(problems()).toEqual([]);
    host.sh("podman rm -f v6 dual");
  });

  test("--dns replaces the names of Heddle, as the status says", () => {
    run("--network shop --dns 192.0.2.53");
    expect(host.sh("podman exec both /bin/busybox grep nameserver /etc/resolv.conf").trim()).toBe(
      "nameserver 192.0.2.53",
    );
    expect(problems()).toMatchObject([{ summary: expect.stringMatching(/--dns servers of both$/) }]);
    run("--network shop");
    expect(problems()).toEqual([]);
  });
});

test("two tenants run a service of the same name, and each finds and reaches only its own", async () => {
  const addresses: Record<string, string> = {};
  host.sh("systemctl start podman.socket");
  for (const { tenant, pool } of twins) {
    server.sh(`heddle tenant add ${tenant} --pool ${pool}`);
    await waitFor("the network", () => host.sh(`podman network create -d heddle ${tenant}`));
    // The names of podman's containers are unique on a host, so the equal name is an alias.
    addresses[tenant] = host.sh(`
      podman run -d --name ${tenant}-db --network ${tenant}:alias=db -l heddle.service=db -l heddle.port=80 -l heddle.tags=main \\
        box /bin/sh -c 'echo ${tenant} > /www/index.html; ${serving}' >/dev/null
      podman inspect -f '{{.NetworkSettings.Networks.${tenant}.IPAddress}}' ${tenant}-db`);
  }
  for (const { tenant, other } of twins) {
    const sh = (script: string) =>
      host.run(["podman", "exec", `${tenant}-db`, "/bin/sh", "-c", script]).trim();
    await expectOnlyOwn({ tenant, other, sh, addresses, names: [`${tenant}-db`] });
  }
  expect(problems()).toEqual([]);
});

describe("plain Quadlets", () => {
  const quadlet = (name: string, more: string) =>
    host.write(
      `etc/containers/systemd/${name}.container`,
      `[Container]\nImage=localhost/box\nContainerName=${name}\nNetwork=shop\nExec=/bin/sh -c "${serving}"\n${more}\n[Install]\nWantedBy=multi-user.target\n`,
    );

  async function expectBack(): Promise<void> {
    await expect.poll(running, poll).toBe("back front");
    await expect.poll(() => get("front", "back.service.consul"), poll).toBe("hello");
    expect(get("back", "front.shop.docker.heddle")).toBe(refused);
  }

  test("start at boot, at their first attempt", async () => {
    quadlet("back", "Label=app=db heddle.service=back heddle.port=80");
    quadlet("front", "Label=app=web\n[Unit]\nRequires=back.service\nAfter=back.service");
    host.sh("podman rm -af");
    await host.cutPower();
    await hosts.powerOn(host);
    await expectBack();
    expect(host.sh("journalctl -b -u back")).not.toContain("failed");
  });

  test("start when the server comes back after their host", async () => {
    await Promise.all([server.cutPower(), host.cutPower()]);
    await hosts.powerOn(host);
    expect(host.property("back", "ActiveState")).toBe("failed");
    await hosts.powerOn(server);
    await expectBack();
  });
});
