/**
 * Hosts that use another resolver, configured as in docs/guides/dns.md. Heddle's names and external names resolve on
 * the host and in its containers, and a missing name fails immediately.
 */
import { afterEach, describe, expect, test } from "vitest";
import { Trial } from "../hosts/trial.ts";
import { waitFor } from "../lab/command.ts";
import type { Host } from "../lab/host.ts";
import { startResolved } from "../lab/root/services.ts";

interface Kind {
  readonly name: string;
  /** The resolver that the host's programs use. */
  readonly server: string;
  readonly start: (host: Host, upstream: string) => unknown;
}

/** The upstream name server, on the router. */
const outside = { name: "www.example.com", address: "192.0.2.80" };

const kinds: readonly Kind[] = [
  {
    name: "systemd-resolved",
    server: "127.0.0.53",
    start: async (host, upstream) => {
      await startResolved(host, "DNS=127.0.0.1:8600\nDomains=~consul");
      host.run(["resolvectl", "dns", "eth0", upstream]);
    },
  },
  {
    name: "dnsmasq",
    server: "127.0.0.1",
    start: (host, upstream) => {
      const options = [
        "--server=/consul/127.0.0.1#8600",
        `--server=${upstream}`,
        "--no-resolv",
        "--no-hosts",
      ];
      const listen = ["--listen-address=127.0.0.1", "--bind-interfaces", "--pid-file="];
      host.start(["dnsmasq", "--keep-in-foreground", "--conf-file=/dev/null", ...listen, ...options]);
      useServer(host, "127.0.0.1");
    },
  },
  {
    name: "unbound",
    server: "127.0.0.1",
    start: (host, upstream) => {
      const conf = `
        server:
          interface: 127.0.0.1
          chroot: ""
          username: ""
          pidfile: ""
          do-not-query-localhost: no
          domain-insecure: "consul"
          module-config: "iterator"
        remote-control:
          control-enable: no
        stub-zone:
          name: "consul"
          stub-addr: 127.0.0.1@8600
        forward-zone:
          name: "."
          forward-addr: ${upstream}`;
      host.run(["sh", "-c", "cat > /etc/unbound/lab.conf"], { input: conf });
      host.start(["unbound", "-d", "-p", "-c", "/etc/unbound/lab.conf"]);
      useServer(host, "127.0.0.1");
    },
  },
];

function useServer(host: Host, address: string): void {
  host.run(["sh", "-c", "cat > /etc/resolv.conf"], { input: `nameserver ${address}\n` });
}

describe("a host that resolves through", () => {
  let trial: Trial | undefined;
  afterEach(() => trial?.dispose());

  test.each(kinds)("$name", async ({ server, start }) => {
    trial = new Trial();
    const { own, lab } = trial;
    const answers = [`--address=/${outside.name}/${outside.address}`, "--local=/example.com/"];
    lab.router.start([
      "dnsmasq",
      "--keep-in-foreground",
      "--no-resolv",
      "--no-hosts",
      "--pid-file=",
      ...answers,
    ]);
    await start(own, lab.router.address);
    await trial.up();
    expect(trial.doctor()).toMatchObject({ status: 0, obstacles: [] });

    const guest = await trial.guest(own);
    const places = [
      { where: "the host", enter: own, at: server },
      { where: "a container", enter: guest.container, at: "169.254.1.1" },
    ];
    for (const { where, enter, at } of places) {
      const dig = async (name: string) =>
        (await enter.runAsync(["dig", "+tries=1", "+time=2", `@${at}`, name])).stdout;
      await waitFor(`${outside.name} to resolve on ${where}`, async () =>
        (await dig(outside.name)).includes(outside.address),
      );
      await waitFor(`own.node.consul to resolve on ${where}`, async () =>
        (await dig("own.node.consul")).includes(own.address),
      );
      await waitFor(`a missing name to be NXDOMAIN on ${where}`, async () =>
        (await dig("missing.example.com")).includes("status: NXDOMAIN"),
      );
    }
  });

  test("systemd-resolved without a rule for Heddle: the name of a missing container is NXDOMAIN", async () => {
    trial = new Trial();
    const { own, lab } = trial;
    await startResolved(own);
    own.run(["resolvectl", "dns", "eth0", lab.router.address]);
    await trial.up();
    const { container } = await trial.guest(own);
    const dig = async (name: string) =>
      (await container.runAsync(["dig", "+tries=1", "@169.254.1.1", name])).stdout;
    // Only systemd-resolved knows this name.
    await expect.poll(() => dig("_gateway")).toContain(lab.router.address);
    expect(await dig("missing-container")).toContain("status: NXDOMAIN");
  });

  const dnsmasq = [
    "dnsmasq",
    "--keep-in-foreground",
    "--pid-file=",
    "--conf-dir=/etc/dnsmasq.d",
    "--no-resolv",
    "--no-hosts",
  ];
  const unbound = ["unbound", "-d", "-c", "/etc/unbound/unbound.conf.d/consul.conf"];
  const ofUnbound = 'server:\n  username: ""\n  chroot: ""\n  pidfile: ""\n  use-syslog: no\n';
  // A well-known recipe for Consul with Docker gives dnsmasq the address of Heddle's name server.
  const recipe = "listen-address=127.0.0.1\nlisten-address=169.254.1.1\n";

  test.each([
    ["dnsmasq", "all addresses", "", dnsmasq, "/etc/dnsmasq.d"],
    ["dnsmasq", "all addresses", recipe, dnsmasq, "/etc/dnsmasq.d"],
    ["dnsmasq", "169.254.1.1", `bind-interfaces\n${recipe}`, dnsmasq, "/etc/dnsmasq.d"],
    [
      "unbound",
      "169.254.1.1",
      `${ofUnbound}  interface: 169.254.1.1\n`,
      unbound,
      "/etc/unbound/unbound.conf.d",
    ],
  ])(
    "%s on %s with %j: doctor names it, and containers have DNS after the fix",
    async (program, where, settings, command, folder) => {
      trial = new Trial();
      const { own } = trial;
      own.run(["sh", "-ec", 'mkdir -p "$1"; printf %s "$2" > "$1/consul.conf"', "sh", folder, settings]);
      if (settings !== "") own.run(["ip", "address", "add", "169.254.1.1/32", "dev", "lo"]);
      const listens = ["sh", "-c", `ss -Hlunp 'sport = :53' | grep -q ${program}`];
      const start = async () => {
        const started = own.start(command);
        await waitFor(`${program} to listen`, () => own.tryRun(listens).status === 0 || undefined);
        return started;
      };
      const server = await start();
      await trial.up();
      const { obstacles } = trial.doctor();
      expect(obstacles).toMatchObject([
        { check: "ports", summary: expect.stringMatching(`${program}.* of ${where},`) },
      ]);
      // The end of the command restarts it through systemd, which this host lacks.
      const [configure = "", unit] = obstacles[0]?.cure.split(" && systemctl restart ") ?? [];
      expect(unit).toBe(program);
      own.run(["sh", "-ec", configure]);
      await server.stop();
      await start();
      await trial.resolves("own.node.consul", await trial.guest(own));
      expect(trial.doctor()).toMatchObject({ status: 0, obstacles: [] });
    },
  );
});
