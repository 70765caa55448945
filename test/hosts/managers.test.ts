/**
 * Hosts whose links are managed by another program, which adds and removes addresses and deletes foreign
 * entries. Heddle coexists with it and follows its changes.
 */
import { join } from "node:path";
import { afterEach, describe, expect, test } from "vitest";
import { type Background, waitFor } from "../lab/command.ts";
import type { Host } from "../lab/host.ts";
import { startNetworkd, startNetworkManager } from "../lab/root/services.ts";
import { projectRoot } from "../rules/source-files.ts";
import { Trial } from "./trial.ts";

/** Hands out one address, as a home router does. */
function serveLeases(router: Host, address: string): Background {
  const options = ["--port=0", "--interface=s1", `--dhcp-range=${address},${address},2m`, "--leasefile-ro"];
  const files = ["--conf-file=/dev/null", "--pid-file=", "--dhcp-authoritative"];
  return router.start(["dnsmasq", "--keep-in-foreground", ...files, ...options]);
}

async function hasAddress(host: Host, address: string): Promise<void> {
  const look = ["ip", "-br", "address", "show", "dev", "eth0"];
  await waitFor(
    `${host.name} to have ${address}`,
    () => host.run(look).includes(` ${address}/`) || undefined,
  );
}

describe("a host whose links belong to", () => {
  let trial: Trial | undefined;
  afterEach(() => trial?.dispose());

  test("systemd-networkd, which removes foreign routes when it reconfigures a link", async () => {
    trial = new Trial();
    const { own, lab } = trial;
    await startNetworkd(own, `Address=${own.address}/24`, `Gateway=${lab.router.address}`);
    await hasAddress(own, own.address);
    await trial.connect();
    await trial.up();
    const [one, , remote] = await trial.works();
    own.run(["networkctl", "reconfigure", "eth0"]);
    await trial.reaches(one, remote);
    await trial.reaches(remote, one);
    await trial.connectionWorks();
  });

  test("NetworkManager", async () => {
    trial = new Trial();
    await startNetworkManager(trial.own);
    await trial.connect();
    await trial.up();
    await trial.works();
  });

  test("NetworkManager, which leaves Heddle's links alone with the file of the packages", async () => {
    trial = new Trial();
    const { own } = trial;
    const file = join(projectRoot, "examples/networkmanager/heddle.conf");
    own.run(["install", "-D", file, "/usr/lib/NetworkManager/conf.d/heddle.conf"]);
    await startNetworkManager(own);
    await trial.connect();
    await trial.up();
    await trial.works();
    const states = () =>
      own.run(["nmcli", "-t", "-f", "DEVICE,STATE", "device"]).match(/^(hd|heddle).*/gm) ?? [];
    await expect.poll(states).toContain("hdprobe:unmanaged");
    expect(states()).toContain("heddle0:unmanaged");
    expect(states().filter((line) => !line.endsWith(":unmanaged"))).toEqual([]);
  });

  test("a DHCP client whose lease comes after Heddle has started", async () => {
    trial = new Trial();
    const { own, lab } = trial;
    await startNetworkd(own, "DHCP=ipv4");
    await trial.up();
    serveLeases(lab.router, own.address);
    await hasAddress(own, own.address);
    await trial.connect();
    await trial.works();
  });

  test("a DHCP client that gets another address while containers run", async () => {
    trial = new Trial({ ownJoins: true });
    const { own, other, lab } = trial;
    const server = serveLeases(lab.router, own.address);
    await startNetworkd(own, "DHCP=ipv4");
    await hasAddress(own, own.address);
    await trial.up();
    await trial.connect();
    const [one, , remote] = await trial.works();
    await server.stop();
    serveLeases(lab.router, "10.77.1.99");
    own.run(["networkctl", "reconfigure", "eth0"]);
    await hasAddress(own, "10.77.1.99");
    // The other host's cached entry would hide for a while that the old address is gone.
    other.run(["ip", "neighbour", "flush", "dev", "eth0"]);
    await trial.reaches(one, remote);
    await trial.reaches(remote, one);
  });
});
