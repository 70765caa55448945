/**
 * Hosts in real-world network setups: Heddle starts, works and is removed, and the host's configuration
 * survives.
 */
import { afterEach, describe, expect, test } from "vitest";
import { Trial } from "../hosts/trial.ts";
import { waitFor } from "../lab/command.ts";
import { difference } from "../lab/test-cluster.ts";

interface Kind {
  readonly name: string;
  /** Network that the client is in. */
  readonly client?: string;
  readonly prepare: (trial: Trial) => unknown;
  /** More options of `heddle up`. */
  readonly options?: readonly string[];
}

const kinds: readonly Kind[] = [
  {
    name: "a client in a private range behind the default gateway, and a second uplink with a default route of its own",
    client: "10.72.3.0/24",
    prepare: ({ own, lab }) => {
      lab.addUplink(own, "eth1", 2);
      own.run(["ip", "route", "add", "default", "via", "10.77.2.1", "metric", "200"]);
    },
  },
  {
    name: "a VPN route over a private range, and IPv6 switched off",
    client: "10.172.3.0/24",
    prepare: ({ own, lab }) => {
      own.run(["ip", "route", "add", "10.0.0.0/8", "via", lab.router.address, "metric", "50"]);
      own.run(["ip", "route", "add", "172.16.0.0/12", "via", lab.router.address, "metric", "50"]);
      for (const scope of ["all", "default"])
        own.run(["sysctl", "-qw", `net.ipv6.conf.${scope}.disable_ipv6=1`]);
    },
  },
  {
    name: "a cloud segment that drops packets whose source is not the port's own, and an IPv6 default route by router advertisements on another link",
    prepare: async ({ lab, own, other }) => {
      const rules = [own, other].flatMap(({ name, address }) => [
        `iifname "p-${name}" ip saddr != ${address} drop`,
        `iifname "p-${name}" arp saddr ip != ${address} drop`,
      ]);
      const chain = `type filter hook prerouting priority 0; ${rules.join("; ")};`;
      lab.router.run(["nft", `table bridge cloud { chain ports { ${chain} }; }`]);

      lab.addUplink(own, "eth1", 2);
      own.run(["ip", "-6", "route", "delete", "default"]);
      // In its first minute dnsmasq advertises only every 5 to 20 s. The default lifetime of three intervals would expire.
      const advertise = ["--enable-ra", "--dhcp-range=::,constructor:s2,ra-only", "--ra-param=s2,4,1800"];
      const quiet = ["--conf-file=/dev/null", "--pid-file=", "--port=0", "--interface=s2", "--leasefile-ro"];
      lab.router.start(["dnsmasq", "--keep-in-foreground", ...quiet, ...advertise]);
      const routes = ["ip", "-6", "route", "show", "default"];
      await waitFor("a router advertisement", () => own.run(routes).includes("proto ra") || undefined);
    },
    options: ["--advertise", "10.77.1.10"],
  },
];

describe("a host in a network with", () => {
  let trial: Trial | undefined;
  afterEach(() => trial?.dispose());

  test.each(kinds)("$name", async ({ client, prepare, options = [] }) => {
    trial = new Trial(client === undefined ? {} : { client });
    const { own } = trial;
    await prepare(trial);
    const before = own.snapshot();
    await trial.connect();
    await trial.up(...options);
    await trial.connectionWorks();
    expect(trial.doctor()).toMatchObject({ status: 0, obstacles: [] });
    await trial.works();
    const routes = (lines: readonly string[]) => lines.filter((line) => / (via|dev) /.test(line));
    expect(difference(routes(before), own.snapshot()).filter((line) => line.startsWith("-"))).toEqual([]);

    await trial.leave();
    await trial.connectionWorks();
    expect(difference(before, own.snapshot())).toEqual([]);
  });
});
